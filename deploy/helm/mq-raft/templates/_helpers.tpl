{{/* The first pods of a StatefulSet, separated by commas. Takes its name, their count and a port. */}}
{{- define "mq-raft.addresses" -}}
{{- $set := index . 0 }}{{ $port := index . 2 }}
{{- range $i := until (int (index . 1)) }}{{ if $i }},{{ end }}{{ $set }}-{{ $i }}.{{ $set }}:{{ $port }}{{ end }}
{{- end }}

{{/* What the pods of both servers have. Takes the root, the values of the server and its label. */}}
{{- define "mq-raft.pod" -}}
{{- $values := (index . 0).Values }}{{ $server := index . 1 }}{{ $app := index . 2 }}
{{- if and (not $values.tls.secret) (or (eq $values.tls.mode "required") (ne $values.tls.clientAuth "off")) }}
{{- fail "tls.mode and tls.clientAuth need the certificates of tls.secret" }}
{{- end }}
{{- if and $values.tls.crl (not $values.tls.secret) }}{{ fail "tls.crl names a key of tls.secret, which is empty" }}{{ end -}}
# Makes the pod's pause container the init process. As process 1 a server would miss an early SIGTERM, and
# could not kill itself when its disk hangs.
shareProcessNamespace: true
# OnRootMismatch: otherwise every start would open the data files to the group.
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with $values.zones }}
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{ matchExpressions: [{ key: topology.kubernetes.io/zone, operator: In, values: {{ toJson . }} }] }]
{{- end }}
topologySpreadConstraints:
  - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: { app: {{ $app }} } } }
  {{- if $values.zones }}
  - { maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule, labelSelector: { matchLabels: { app: {{ $app }} } } }
  {{- end }}
{{- with $values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with $server.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with $server.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
volumes:
  # 288 is mode 0440.
  - { name: key, secret: { secretName: {{ quote $values.access.keySecret }}, defaultMode: 288 } }
  {{- with $values.tls.secret }}
  - { name: tls, secret: { secretName: {{ quote . }}, defaultMode: 288 } }
  {{- end }}
{{- end }}

{{- define "mq-raft.secretMounts" -}}
- { name: key, mountPath: /etc/mq-raft, readOnly: true }
{{- if .Values.tls.secret }}
- { name: tls, mountPath: /etc/mq-raft-tls, readOnly: true }
{{- end }}
{{- end }}

{{/* What every container has. */}}
{{- define "mq-raft.container" -}}
{{- $image := .Values.image -}}
image: {{ ternary $image (print $image ":" .Chart.AppVersion) (regexMatch "[:@][^/]*$" $image) | quote }}
securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
{{- end }}

{{/* What is appended to a pod's name in the addresses that clients are told. Takes the root and the StatefulSet's name. */}}
{{- define "mq-raft.clientSuffix" -}}
{{- $values := (index . 0).Values }}{{ $outside := ($values.external | default dict).domain }}
{{- if and $outside $values.clientDomain }}{{ fail "give clientDomain or external.domain: a broker tells clients one address" }}{{ end }}
{{- if $outside }}.{{ $outside }}{{ else }}.{{ index . 1 }}{{ with $values.clientDomain }}.{{ . }}{{ end }}{{ end }}
{{- end }}

{{/* A service for each pod. Takes the root, the StatefulSet's name, its count and the ports by name. */}}
{{- define "mq-raft.external" -}}
{{- $external := (index . 0).Values.external | default dict }}{{ $set := index . 1 }}{{ $ports := index . 3 }}
{{- range $i := until (ternary 0 (int (index . 2)) (empty $external.domain)) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $set }}-{{ $i }}-external
  annotations: {{ merge (dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s-%d.%s" $set $i $external.domain)) ($external.annotations | default dict) | toJson }}
spec:
  type: LoadBalancer
  # Keeps the client's address, which access rules and the audit trail use.
  externalTrafficPolicy: Local
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: { statefulset.kubernetes.io/pod-name: {{ $set }}-{{ $i }} }
  ports:
    {{- range $port, $number := $ports }}
    - { name: {{ $port }}, port: {{ $number }} }
    {{- end }}
{{- end }}
{{- end }}

{{/* All broker groups, as JSON. The counted ones are named as in a cluster file, and take the keys of their entry in groups. */}}
{{- define "mq-raft.groups" -}}
{{- $letters := splitList "" "abcdefghijklmnopqrstuvwxyz" }}{{ $stem := .Values.groupId }}{{ $first := 0 }}
{{- range $at, $letter := $letters }}
{{- if hasSuffix (print "-" $letter) $.Values.groupId }}{{ $stem = trimSuffix (print "-" $letter) $.Values.groupId }}{{ $first = $at }}{{ end }}
{{- end }}
{{- $groups := list (dict "id" .Values.groupId) }}{{ $listed := .Values.groups | default list }}{{ $retired := .Values.retiredGroups | default list }}
{{- range $at := untilStep (add1 $first | int) (add $first (len $retired) (.Values.groupCount | default 1) | int) 1 }}
{{- $group := dict "id" (print $stem "-" (repeat (div $at 26 | int) "z") (index $letters (mod $at 26))) }}
{{- if and (lt (len $groups) (int ($.Values.groupCount | default 1))) (not (has $group.id $retired)) }}
{{- if not (regexMatch "^[a-z0-9][a-z0-9@-]{0,19}$" $group.id) }}{{ fail (printf "groupCount: %s cannot be part of a pod's name" $group.id) }}{{ end }}
{{- range $listed }}{{ if eq .id $group.id }}{{ $group = . }}{{ end }}{{ end }}
{{- $groups = append $groups $group }}{{ $listed = without $listed $group }}
{{- end }}
{{- end }}
{{- concat $groups $listed | toJson }}
{{- end }}
