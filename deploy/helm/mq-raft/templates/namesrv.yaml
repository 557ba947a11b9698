{{- $name := .Values.name -}}
# Brokers register with each name server, and clients know them all: each needs a name of its own.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-namesrv
spec:
  clusterIP: None
  # A name server becomes ready when brokers have registered, so they must reach it before.
  publishNotReadyAddresses: true
  selector: { app: {{ $name }}-namesrv }
  ports: [{ name: namesrv, port: 9876 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-namesrv
spec:
  serviceName: {{ $name }}-namesrv
  replicas: {{ .Values.namesrv.replicas }}
  selector: { matchLabels: { app: {{ $name }}-namesrv } }
  template:
    metadata: { labels: { app: {{ $name }}-namesrv } }
    spec:
      {{- include "mq-raft.pod" (list . .Values.namesrv (print $name "-namesrv")) | nindent 6 }}
      containers:
        - name: namesrv
          {{- include "mq-raft.container" . | nindent 10 }}
          command:
            - mq-raft-namesrv
            - --listen=0.0.0.0:9876
            - --access-key-file=/etc/mq-raft/access.key
            {{- if .Values.tls.secret }}
            - --tls-mode={{ .Values.tls.mode }}
            - --tls-client-auth={{ .Values.tls.clientAuth }}
            - --tls-cert=/etc/mq-raft-tls/namesrv.pem
            - --tls-key=/etc/mq-raft-tls/namesrv.pem
            - --tls-ca=/etc/mq-raft-tls/ca.crt
            {{- end }}
            {{- with .Values.tls.crl }}
            - --tls-crl=/etc/mq-raft-tls/{{ . }}
            {{- end }}
          volumeMounts:
            {{- include "mq-raft.secretMounts" . | nindent 12 }}
          ports: [{ name: namesrv, containerPort: 9876 }]
          readinessProbe: { httpGet: { path: /readyz, port: namesrv }, periodSeconds: 2 }
          resources: {{ toJson .Values.namesrv.resources }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-namesrv
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: {{ $name }}-namesrv } }
{{- include "mq-raft.external" (list . (print $name "-namesrv") .Values.namesrv.replicas (dict "namesrv" 9876)) }}
