apiVersion: v2
name: metastore
description: A Redis-protocol store replicated with Raft
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.25.0-0"
