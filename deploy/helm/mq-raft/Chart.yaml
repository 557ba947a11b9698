apiVersion: v2
name: mq-raft
description: mq-raft broker groups and their name servers, with access control enforced and TLS required
type: application
version: 0.7.0
appVersion: "0.7.0"
