# Brokers register with each name server, and clients know both: each needs a name of its own.
apiVersion: v1
kind: Service
metadata:
  name: mq-raft-namesrv
spec:
  clusterIP: None
  selector: { app: mq-raft-namesrv }
  ports: [{ name: namesrv, port: 9876 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mq-raft-namesrv
spec:
  serviceName: mq-raft-namesrv
  replicas: 2
  selector: { matchLabels: { app: mq-raft-namesrv } }
  template:
    metadata: { labels: { app: mq-raft-namesrv } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 1000 }
      volumes: [{ name: key, secret: { secretName: mq-raft-key } }]
      containers:
        - name: namesrv
          image: mq-raft
          command: [mq-raft-namesrv, --listen, "0.0.0.0:9876", --access-key-file, /etc/mq-raft/access.key]
          volumeMounts: [{ name: key, mountPath: /etc/mq-raft, readOnly: true }]
          ports: [{ name: namesrv, containerPort: 9876 }]
          readinessProbe: { tcpSocket: { port: namesrv } }
          resources: { requests: { cpu: 50m, memory: 128Mi } }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mq-raft-namesrv
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: mq-raft-namesrv } }
