{{- $name := .Values.name -}}
{{- $domain := ternary "" (print "." .Values.clientDomain) (empty .Values.clientDomain) -}}
{{- $broker := .Values.broker -}}
# One broker group. Clients connect to {{ $name }}-client:8081; they are told the names of the pods.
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
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-client
spec:
  selector: { app: {{ $name }} }
  ports: [{ name: grpc, port: 8081 }]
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
    metadata: { labels: { app: {{ $name }} } }
    spec:
      # Longer than drain and stop-grace-seconds together.
      terminationGracePeriodSeconds: 120
      {{- include "mq-raft.pod" (list . $broker) | nindent 6 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: {{ $name }} } }
      containers:
        - name: broker
          image: {{ quote .Values.image }}
          # The first three pods found the group. Later ones join with the token that `mq-raft member add` printed.
          command:
            - sh
            - -c
            - |
              case "$MQ_RAFT_BROKER_NODE_ID" in
                {{ $name }}-[012]) export MQ_RAFT_BROKER_MEMBERS="$FOUNDERS" ;;
                *) export MQ_RAFT_BROKER_JOIN="{{ include "mq-raft.addresses" (list $name 3 10912) }}" ;;
              esac
              exec mq-raft-broker
          env:
            - { name: MQ_RAFT_BROKER_NODE_ID, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: MQ_RAFT_BROKER_CLUSTER_ID, value: {{ quote .Values.clusterId }} }
            - { name: MQ_RAFT_BROKER_GROUP_ID, value: {{ quote .Values.groupId }} }
            - name: FOUNDERS
              value: {{ range $i := until 3 }}{{ if $i }},{{ end }}{{ $name }}-{{ $i }}={{ $name }}-{{ $i }}.{{ $name }}:10912{{ end }}
            - name: MQ_RAFT_BROKER_TOKEN
              valueFrom: { secretKeyRef: { name: {{ quote $broker.tokenSecret }}, key: token, optional: true } }
            - { name: MQ_RAFT_BROKER_DIR, value: /data/broker }
            - { name: MQ_RAFT_BROKER_GRPC, value: "0.0.0.0:8081" }
            - { name: MQ_RAFT_BROKER_REMOTING, value: "0.0.0.0:10911" }
            - { name: MQ_RAFT_BROKER_RAFT, value: "0.0.0.0:10912" }
            - { name: MQ_RAFT_BROKER_HTTP, value: "0.0.0.0:9910" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_GRPC, value: "$(MQ_RAFT_BROKER_NODE_ID).{{ $name }}{{ $domain }}:8081" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_REMOTING, value: "$(MQ_RAFT_BROKER_NODE_ID).{{ $name }}{{ $domain }}:10911" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_RAFT, value: "$(MQ_RAFT_BROKER_NODE_ID).{{ $name }}:10912" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_HTTP, value: "$(MQ_RAFT_BROKER_NODE_ID).{{ $name }}{{ $domain }}:9910" }
            # Pod addresses change, so brokers and the command line in the pod identify themselves by the cluster key.
            - { name: MQ_RAFT_BROKER_ACCESS_MODE, value: {{ .Values.access.mode }} }
            - { name: MQ_RAFT_BROKER_ACCESS_KEY_FILE, value: /etc/mq-raft/access.key }
            - { name: MQ_RAFT_CREDENTIALS, value: /etc/mq-raft/access.key }
            {{- if .Values.tls.secret }}
            - { name: MQ_RAFT_BROKER_TLS_MODE, value: {{ .Values.tls.mode }} }
            - { name: MQ_RAFT_BROKER_TLS_CLIENT_AUTH, value: {{ quote .Values.tls.clientAuth }} }
            - { name: MQ_RAFT_BROKER_TLS_CERT, value: /etc/mq-raft-tls/broker.pem }
            - { name: MQ_RAFT_BROKER_TLS_KEY, value: /etc/mq-raft-tls/broker.pem }
            - { name: MQ_RAFT_BROKER_TLS_CA, value: /etc/mq-raft-tls/ca.crt }
            {{- end }}
            {{- /* Before that, some servers may still lack their certificates. */}}
            {{- if or (eq .Values.tls.mode "required") (eq .Values.tls.clientAuth "nodes") }}
            - { name: MQ_RAFT_CA, value: /etc/mq-raft-tls/ca.crt }
            {{- end }}
            {{- if .Values.requireSecurity }}
            - { name: MQ_RAFT_BROKER_REQUIRE_SECURITY, value: "true" }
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
              value: {{ include "mq-raft.addresses" (list (print $name "-namesrv") .Values.namesrv.replicas 9876) }}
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
          # Move clients away before a stop and back after a start. Both commands need a majority, so their
          # failure must not block the pod.
          lifecycle:
            preStop: { exec: { command: [sh, -c, 'mq-raft drain "$MQ_RAFT_BROKER_NODE_ID" --yes --wait 60s || true'] } }
            postStart: { exec: { command: [sh, -c, 'mq-raft undrain "$MQ_RAFT_BROKER_NODE_ID" --yes --wait 60s || true'] } }
          resources: {{ toJson $broker.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- include "mq-raft.secretMounts" . | nindent 12 }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOncePod]
        resources: { requests: { storage: {{ $broker.storage }} } }
        {{- with $broker.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
