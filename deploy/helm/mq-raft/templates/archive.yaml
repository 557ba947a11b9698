{{- $archive := .Values.archive | default dict }}{{ $name := .Values.name }}
{{- if $archive.url }}
{{- if and (hasPrefix "/" $archive.url) (not $archive.volume) }}{{ fail "an archive in a directory needs archive.volume" }}{{ end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-archive
spec:
  replicas: {{ $archive.replicas }}
  selector: { matchLabels: { app: {{ $name }}-archive } }
  template:
    metadata: { labels: { app: {{ $name }}-archive } }
    spec:
      {{- with $archive.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- include "mq-raft.pod" (list . $archive (print $name "-archive")) | nindent 6 }}
        - { name: archive, secret: { secretName: {{ quote $archive.keySecret }}, defaultMode: 288 } }
        {{- with $archive.volume }}
        - {{ merge (dict "name" "volume") . | toJson }}
        {{- end }}
      containers:
        - name: archive
          {{- include "mq-raft.container" . | nindent 10 }}
          command:
            - mq-raft
            - archive
            - run
            - {{ quote $archive.url }}
            - --key-file=/etc/mq-raft-archive/archive.key
            - --signing-key=/etc/mq-raft-archive/archive-signing.key
          # Also for commands that an operator runs in this pod, such as the undo of a purge.
          env:
            - name: MQ_RAFT_NAMESRV
              value: {{ include "mq-raft.addresses" (list (print $name "-namesrv") .Values.namesrv.replicas 9876) }}
            - { name: MQ_RAFT_CREDENTIALS, value: /etc/mq-raft/access.key }
            {{- if or (eq .Values.tls.mode "required") (eq .Values.tls.clientAuth "nodes") }}
            - { name: MQ_RAFT_CA, value: /etc/mq-raft-tls/ca.crt }
            {{- end }}
          {{- if and $archive.s3Secret (hasPrefix "s3://" $archive.url) }}
          envFrom: [{ secretRef: { name: {{ quote $archive.s3Secret }} } }]
          {{- end }}
          volumeMounts:
            {{- include "mq-raft.secretMounts" . | nindent 12 }}
            - { name: archive, mountPath: /etc/mq-raft-archive, readOnly: true }
            {{- if $archive.volume }}
            - { name: volume, mountPath: /archive }
            {{- end }}
          resources: {{ toJson $archive.resources }}
{{- end }}
