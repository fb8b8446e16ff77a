# Generated from deploy/helm/settee/templates/network.yaml by npm run deploy:generate.
---
# Egress is not restricted, because it depends on where your database, webhooks and login provider are.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: settee
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: settee }
  policyTypes: [ Ingress ]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: settee }
      ports:
        - port: cluster
    - from:
        - namespaceSelector:
            matchLabels: { settee-client: 'true' }
      ports:
        - port: config
        - port: http
        - port: job
        - port: mq
        - port: observe
        - port: partition
        - port: registry
        - port: state
        - port: tx
---
# Gives each node a DNS name, for the other nodes and for applications. The name also resolves while
# a node is not ready: a node must be reachable to become ready, and the registry needs no database.
apiVersion: v1
kind: Service
metadata:
  name: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: settee }
  ports:
    - { name: http, port: 7091, appProtocol: https }
    - { name: partition, port: 7098 }
---
# Routes to any ready node, for operators and OpenTelemetry SDKs.
apiVersion: v1
kind: Service
metadata:
  name: settee
spec:
  selector: { app.kubernetes.io/name: settee }
  ports:
    - { name: http, port: 7091, appProtocol: https }
    - { name: observe, port: 4318, appProtocol: https }
