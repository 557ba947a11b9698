{{/* The first pods of a StatefulSet, separated by commas. Takes its name, their count and a port. */}}
{{- define "mq-raft.addresses" -}}
{{- $set := index . 0 }}{{ $port := index . 2 }}
{{- range $i := until (int (index . 1)) }}{{ if $i }},{{ end }}{{ $set }}-{{ $i }}.{{ $set }}:{{ $port }}{{ end }}
{{- end }}

{{/* What the pods of both servers have. Takes the root and the values of the server. */}}
{{- define "mq-raft.pod" -}}
{{- $values := (index . 0).Values }}{{ $server := index . 1 }}
{{- if and (not $values.tls.secret) (or (eq $values.tls.mode "required") (ne $values.tls.clientAuth "off")) }}
{{- fail "tls.mode and tls.clientAuth need the certificates of tls.secret" }}
{{- end -}}
# Makes the pod's pause container the init process. As process 1 a server would miss an early SIGTERM, and
# could not kill itself when its disk hangs.
shareProcessNamespace: true
# OnRootMismatch: otherwise every start would open the data files to the group.
securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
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
