apiVersion: v2
name: settee
description: The control plane of Settee, as a cluster on PostgreSQL, MySQL or Raft
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: '>=1.27.0-0'
