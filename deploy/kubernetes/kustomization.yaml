# Clients need neither credentials nor TLS. For a new cluster, prefer production/ or the Helm chart.
# kubectl create secret generic mq-raft-key --from-literal=access.key="$(openssl rand -hex 32)"
# kubectl apply -k deploy/kubernetes
resources:
  - namesrv.yaml
  - broker.yaml
images:
  - name: mq-raft
    newName: mq-raft
    newTag: "0.7.0"
