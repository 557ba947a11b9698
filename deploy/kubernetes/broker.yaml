# One broker group of three. Clients connect to mq-raft-client:8081; they are told the names of the pods.
apiVersion: v1
kind: Service
metadata:
  name: mq-raft
spec:
  clusterIP: None
  # Members have to find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: mq-raft }
  ports:
    - { name: grpc, port: 8081 }
    - { name: remoting, port: 10911 }
    - { name: raft, port: 10912 }
    - { name: http, port: 9910 }
---
apiVersion: v1
kind: Service
metadata:
  name: mq-raft-client
spec:
  selector: { app: mq-raft }
  ports: [{ name: grpc, port: 8081 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mq-raft
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: mq-raft } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mq-raft
spec:
  serviceName: mq-raft
  replicas: 3
  # One alone has no majority and never gets ready.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: mq-raft } }
  template:
    metadata: { labels: { app: mq-raft } }
    spec:
      # Longer than drain and stop-grace-seconds together.
      terminationGracePeriodSeconds: 120
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: mq-raft } }
      volumes: [{ name: key, secret: { secretName: mq-raft-key } }]
      containers:
        - name: broker
          image: mq-raft
          # The first three pods found the group. Later ones join with the token that `mq-raft member add` printed.
          command:
            - sh
            - -c
            - |
              case "$MQ_RAFT_BROKER_NODE_ID" in
                mq-raft-[012]) export MQ_RAFT_BROKER_MEMBERS="$FOUNDERS" ;;
                *) export MQ_RAFT_BROKER_JOIN="mq-raft-0.mq-raft:10912,mq-raft-1.mq-raft:10912,mq-raft-2.mq-raft:10912" ;;
              esac
              exec mq-raft-broker
          env:
            - { name: MQ_RAFT_BROKER_NODE_ID, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: MQ_RAFT_BROKER_CLUSTER_ID, value: kubernetes }
            - { name: MQ_RAFT_BROKER_GROUP_ID, value: broker-a }
            - name: FOUNDERS
              value: mq-raft-0=mq-raft-0.mq-raft:10912,mq-raft-1=mq-raft-1.mq-raft:10912,mq-raft-2=mq-raft-2.mq-raft:10912
            - name: MQ_RAFT_BROKER_TOKEN
              valueFrom: { secretKeyRef: { name: mq-raft-token, key: token, optional: true } }
            - { name: MQ_RAFT_BROKER_DIR, value: /data/broker }
            - { name: MQ_RAFT_BROKER_GRPC, value: "0.0.0.0:8081" }
            - { name: MQ_RAFT_BROKER_REMOTING, value: "0.0.0.0:10911" }
            - { name: MQ_RAFT_BROKER_RAFT, value: "0.0.0.0:10912" }
            - { name: MQ_RAFT_BROKER_HTTP, value: "0.0.0.0:9910" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_GRPC, value: "$(MQ_RAFT_BROKER_NODE_ID).mq-raft:8081" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_REMOTING, value: "$(MQ_RAFT_BROKER_NODE_ID).mq-raft:10911" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_RAFT, value: "$(MQ_RAFT_BROKER_NODE_ID).mq-raft:10912" }
            - { name: MQ_RAFT_BROKER_ADVERTISE_HTTP, value: "$(MQ_RAFT_BROKER_NODE_ID).mq-raft:9910" }
            # Pod addresses change, so brokers and the command line in the pod identify themselves by the cluster key.
            - { name: MQ_RAFT_BROKER_ACCESS_MODE, value: local-admin }
            - { name: MQ_RAFT_BROKER_ACCESS_KEY_FILE, value: /etc/mq-raft/access.key }
            - { name: MQ_RAFT_CREDENTIALS, value: /etc/mq-raft/access.key }
            # For the broker, and for the command line in the pod.
            - name: MQ_RAFT_BROKER_NAMESRV
              value: mq-raft-namesrv-0.mq-raft-namesrv:9876,mq-raft-namesrv-1.mq-raft-namesrv:9876
            - { name: MQ_RAFT_NAMESRV, value: "$(MQ_RAFT_BROKER_NAMESRV)" }
          ports:
            - { name: grpc, containerPort: 8081 }
            - { name: remoting, containerPort: 10911 }
            - { name: raft, containerPort: 10912 }
            - { name: http, containerPort: 9910 }
          # After a crash the log is read before it serves.
          startupProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 5, failureThreshold: 120 }
          livenessProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 10, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: http }, periodSeconds: 5 }
          # Move clients away before a stop and back after a start. Both commands need a majority, so their
          # failure must not block the pod.
          lifecycle:
            preStop: { exec: { command: [sh, -c, 'mq-raft drain "$MQ_RAFT_BROKER_NODE_ID" --yes --wait 60s || true'] } }
            postStart: { exec: { command: [sh, -c, 'mq-raft undrain "$MQ_RAFT_BROKER_NODE_ID" --yes --wait 60s || true'] } }
          resources: { requests: { cpu: "1", memory: 1Gi } }
          volumeMounts: [{ name: data, mountPath: /data }, { name: key, mountPath: /etc/mq-raft, readOnly: true }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOncePod]
        resources: { requests: { storage: 100Gi } }
