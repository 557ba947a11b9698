apiVersion: v2
name: mq-raft
description: One mq-raft broker group and its name servers, with access control enforced and TLS required
type: application
version: 0.1.0
