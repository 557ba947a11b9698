# Access control enforced, TLS required. Create the two secrets first (docs/operations/deploy.md), then:
# kubectl apply -k deploy/kubernetes/production
resources:
  - namesrv.yaml
  - broker.yaml
images:
  - name: mq-raft
    newName: mq-raft
    newTag: "0.7.0"
