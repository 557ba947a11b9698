{{- $groups := include "mq-raft.groups" . | fromJsonArray }}{{ $oidcCa := (.Values.oidc | default dict).caConfigMap -}}
# Clients connect here, and are told the names of the pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Values.name }}-client
spec:
  selector: { {{ ternary "app" "mq-raft-brokers" (eq (len $groups) 1) }}: {{ .Values.name }} }
  ports: [{ name: grpc, port: 8081 }]
{{- $seen := dict "client" true "namesrv" true "archive" true }}
{{- range $at, $group := $groups }}
{{- $plainId := replace "@" "-" $group.id }}
{{- if and $at (hasKey $seen $plainId) }}{{ fail (printf "groups: the id %s is taken" $group.id) }}{{ end }}
{{- $_ := set $seen $plainId true }}
{{- $name := ternary $.Values.name (print $.Values.name "-" $plainId) (eq $at 0) }}
{{- $broker := mergeOverwrite (deepCopy $.Values.broker) $group }}
{{- $suffix := include "mq-raft.clientSuffix" (list $ $name) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  clusterIP: None
  # Members have to find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: {{ $name }} }
  ports:
    - { name: grpc, port: 8081 }
    - { name: remoting, port: 10911 }
    - { name: raft, port: 10912 }
    - { name: http, port: 9910 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: {{ $broker.maxUnavailable }}
  selector: { matchLabels: { app: {{ $name }} } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $broker.replicas }}
  updateStrategy: { type: {{ $broker.updateStrategy }} }
  # One alone has no majority and never gets ready.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: {{ $name }} } }
  template:
    metadata: { labels: { app: {{ $name }}, mq-raft-brokers: {{ $.Values.name }} } }
    spec:
      # Longer than drain and stop-grace-seconds together.
      terminationGracePeriodSeconds: 120
      {{- include "mq-raft.pod" (list $ $broker $name) | nindent 6 }}
        {{- with $oidcCa }}
        - { name: oidc-ca, configMap: { name: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] } }
        {{- end }}
      containers:
        - name: broker
          {{- include "mq-raft.container" $ | nindent 10 }}
          # The first three pods found the group. Later ones join with the token that `mq-raft member add` printed.
          command:
            - sh
            - -c
            - |
              case "$MQ_RAFT_BROKER_NODE_ID" in
                {{ $name }}-[012]) export MQ_RAFT_BROKER_MEMBERS="$FOUNDERS" ;;
                *) export MQ_RAFT_BROKER_JOIN="{{ include "mq-raft.addresses" (list $name 3 10912) }}" ;;
              esac
              # The last stop may have drained this node. Ending that needs a leader, which may need this node first.
              (until sleep 5 && mq-raft undrain "$MQ_RAFT_BROKER_NODE_ID" --group "$MQ_RAFT_BROKER_GROUP_ID" --yes; do :; done) &
              exec mq-raft-broker
          env:
            - { name: MQ_RAFT_BROKER_NODE_ID, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: MQ_RAFT_BROKER_CLUSTER_ID, value: {{ quote $.Values.clusterId }} }
            - { name: MQ_RAFT_BROKER_GROUP_ID, value: {{ quote $broker.id }} }
            - name: FOUNDERS
              value: {{ range $i := until 3 }}{{ if $i }},{{ end }}{{ $name }}-{{ $i }}={{ $name }}-{{ $i }}.{{ $name }}:10912{{ end }}
            - name: MQ_RAFT_BROKER_TOKEN
              valueFrom: { secretKeyRef: { name: {{ quote $broker.tokenSecret }}, key: token, optional: true } }
            {{- if $.Values.zones }}
            # Kubernetes copies this label from the node, from version 1.35 on.
            - { name: MQ_RAFT_BROKER_ZONE, valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } } }
            {{- end }}
            - { name: MQ_RAFT_BROKER_DIR, value: /data/broker }
            - { name: MQ_RAFT_BROKER_GRPC, value: "0.0.0.0:8081" }
            - { name: MQ_RAFT_BROKER_REMOTING, value: "0.0.0.0:10911" }
            - { name: MQ_RAFT_BROKER_RAFT, value: "0.0.0.0:10912" }
            - { name: MQ_RAFT_BROKER_HTTP, value: "0.0.0.0:9910" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_GRPC, value: "$(MQ_RAFT_BROKER_NODE_ID){{ $suffix }}:8081" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_REMOTING, value: "$(MQ_RAFT_BROKER_NODE_ID){{ $suffix }}:10911" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_RAFT, value: "$(MQ_RAFT_BROKER_NODE_ID).{{ $name }}:10912" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_HTTP, value: "$(MQ_RAFT_BROKER_NODE_ID){{ $suffix }}:9910" }
            # Pod addresses change, so brokers and the command line in the pod identify themselves by the cluster key.
            - { name: MQ_RAFT_BROKER_ACCESS_MODE, value: {{ $.Values.access.mode }} }
            - { name: MQ_RAFT_BROKER_ACCESS_KEY_FILE, value: /etc/mq-raft/access.key }
            - { name: MQ_RAFT_CREDENTIALS, value: /etc/mq-raft/access.key }
            {{- if $.Values.tls.secret }}
            - { name: MQ_RAFT_BROKER_TLS_MODE, value: {{ $.Values.tls.mode }} }
            - { name: MQ_RAFT_BROKER_TLS_CLIENT_AUTH, value: {{ quote $.Values.tls.clientAuth }} }
            - { name: MQ_RAFT_BROKER_TLS_CERT, value: /etc/mq-raft-tls/broker.pem }
            - { name: MQ_RAFT_BROKER_TLS_KEY, value: /etc/mq-raft-tls/broker.pem }
            - { name: MQ_RAFT_BROKER_TLS_CA, value: /etc/mq-raft-tls/ca.crt }
            {{- end }}
            {{- if and $.Values.tls.crl (not (hasKey $broker.settings "tls-crl")) }}
            - { name: MQ_RAFT_BROKER_TLS_CRL, value: /etc/mq-raft-tls/{{ $.Values.tls.crl }} }
            {{- end }}
            {{- if $oidcCa }}
            - { name: NODE_EXTRA_CA_CERTS, value: /etc/mq-raft-oidc/ca.crt }
            {{- end }}
            {{- /* Before that, some servers may still lack their certificates. */}}
            {{- if or (eq $.Values.tls.mode "required") (eq $.Values.tls.clientAuth "nodes") }}
            - { name: MQ_RAFT_CA, value: /etc/mq-raft-tls/ca.crt }
            {{- end }}
            {{- if $.Values.requireSecurity }}
            - { name: MQ_RAFT_BROKER_REQUIRE_SECURITY, value: "true" }
            {{- end }}
            {{- if not (hasKey $broker.settings "keep-unconsumed") }}
            - { name: MQ_RAFT_BROKER_KEEP_UNCONSUMED, value: {{ $.Values.keepUnconsumed | quote }} }
            {{- end }}
            {{- range $key, $value := $broker.settings }}
            {{- if regexMatch "^(access-(mode|key-file)|tls-(mode|client-auth|cert|key|ca)|require-security|(node|cluster|group)-id|members|join|token|dir|namesrv|(advertise-)?(grpc|remoting|raft|http))$" ($key | lower | replace "_" "-") }}
            {{- fail (printf "broker.settings: the chart sets %s itself" $key) }}
            {{- end }}
            {{- /* As JSON, because a template prints large numbers with an exponent. */}}
            - name: MQ_RAFT_BROKER_{{ $key | upper | replace "-" "_" }}
              value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}
            {{- end }}
            # For the broker, and for the command line in the pod.
            - name: MQ_RAFT_BROKER_NAMESRV
              value: {{ include "mq-raft.addresses" (list (print $.Values.name "-namesrv") $.Values.namesrv.replicas 9876) }}
            - { name: MQ_RAFT_NAMESRV, value: "$(MQ_RAFT_BROKER_NAMESRV)" }
          ports:
            - { name: grpc, containerPort: 8081 }
            - { name: remoting, containerPort: 10911 }
            - { name: raft, containerPort: 10912 }
            - { name: http, containerPort: 9910 }
          # /livez answers during a start of any length. It is closed only while a new node joins its group.
          startupProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 120 }
          livenessProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: http }, periodSeconds: 5 }
          # Moves clients away. A refusal becomes the event FailedPreStopHook, and the pod stops all the same.
          lifecycle:
            preStop: { exec: { command: [sh, -c, 'mq-raft drain "$MQ_RAFT_BROKER_NODE_ID" --group "$MQ_RAFT_BROKER_GROUP_ID" --yes --wait 60s'] } }
          resources: {{ toJson $broker.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- include "mq-raft.secretMounts" $ | nindent 12 }}
            {{- if $oidcCa }}
            - { name: oidc-ca, mountPath: /etc/mq-raft-oidc, readOnly: true }
            {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOncePod]
        resources: { requests: { storage: {{ $broker.storage }} } }
        {{- with $broker.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
{{- include "mq-raft.external" (list $ $name $broker.replicas (dict "grpc" 8081 "remoting" 10911)) }}
{{- end }}
