# Access control and TLS are as with `mq-raft init --production`. See docs/operations/deploy.md.

# Of the services and pods. It is part of the node ids, so it cannot change later; neither can the two ids.
name: mq-raft
clusterId: kubernetes
groupId: broker-a

# Built from deploy/Dockerfile. Without a tag or digest it gets the chart's version, so that a restart upgrades no pod.
image: mq-raft
imagePullSecrets: []

# For clients in other namespaces: appended to the addresses that brokers tell them, such as mq.svc.cluster.local.
# The certificates must cover the longer names too.
clientDomain: ""

# For clients outside Kubernetes: each pod gets a service, and brokers tell clients the name POD.DOMAIN. The services carry
# that name for external-dns; otherwise point it at them yourself. The certificates must cover it.
external:
  domain: ""
  annotations: {}
  loadBalancerSourceRanges: []

# Values of the nodes' label topology.kubernetes.io/zone. The pods of each group, and the name servers, are spread over them.
zones: []

access:
  mode: enforce
  # Holds the cluster key, as access.key.
  keySecret: mq-raft-key

tls:
  mode: required
  clientAuth: nodes
  # Holds ca.crt, broker.pem and namesrv.pem. Empty: no certificates.
  secret: mq-raft-tls
  # A further key of that secret, such as ca.crl: revocation lists for brokers and name servers. Empty: none.
  crl: ""

oidc:
  # A ConfigMap with ca.crt: a private authority of the identity provider. Brokers read it at their start. Empty: none.
  caConfigMap: ""

# The group stores the three modes above as its requirement, so that no later pod can be laxer.
requireSecurity: true

# New topics keep unconsumed messages beyond the retention, even if the disk then refuses sends.
# After the first installation, change it with `mq-raft cluster settings set keep-unconsumed`.
keepUnconsumed: true

broker:
  # The first three found the group. Each further one needs `mq-raft add` or `replace`, and its token in tokenSecret.
  replicas: 3
  tokenSecret: mq-raft-token
  maxUnavailable: 1
  updateStrategy: RollingUpdate
  storage: 100Gi
  # Empty: the default class.
  storageClass: ""
  resources: { requests: { cpu: "1", memory: 1Gi } }
  nodeSelector: {}
  tolerations: []
  # More keys of docs/configuration.md, such as retention-hours: 168.
  # After the first installation, change retention and limits with `mq-raft cluster settings`.
  settings: {}

# Broker groups, from groupId on: broker-a, broker-b and so on. The pods of the further ones are named NAME-ID-0 and so on.
groupCount: 1
# Before you lower groupCount, retire the last groups, and list them here: a cluster never takes their names again.
retiredGroups: []

# Further broker groups, or counted ones that differ: each with its `id` and any of the keys of `broker`.
groups: []

namesrv:
  replicas: 2
  resources: { requests: { cpu: 50m, memory: 128Mi } }
  nodeSelector: {}
  tolerations: []

# See docs/operations/archive.md. A second replica stands by.
archive:
  # s3://BUCKET/PREFIX, or a directory under /archive. Empty: no archiver.
  url: ""
  replicas: 1
  # Holds archive.key and archive-signing.key.
  keySecret: mq-raft-archive
  # Holds the variables for S3, such as AWS_ACCESS_KEY_ID. Empty: none.
  s3Secret: mq-raft-s3
  # An existing service account, such as one with a role for S3.
  serviceAccountName: ""
  # Mounted at /archive: { persistentVolumeClaim: { claimName: NAME } } for the archive, or a configMap for AWS_CA_BUNDLE.
  volume: {}
  resources: { requests: { cpu: 250m, memory: 384Mi } }
  nodeSelector: {}
  tolerations: []
