# A name for each node, for the others and for applications. It holds while a node is not ready: to
# become so it must be reached, and the registry works without the database.
apiVersion: v1
kind: Service
metadata:
  name: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: settee }
  ports:
    - { name: http, port: 7091 }
---
# Any node that is ready, for people and for SDKs of OpenTelemetry.
apiVersion: v1
kind: Service
metadata:
  name: settee
spec:
  selector: { app.kubernetes.io/name: settee }
  ports:
    - { name: http, port: 7091 }
    - { name: observe, port: 4318 }
---
# The way out is open: only you know where database, webhooks and the provider of logins are.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: settee
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: settee }
  policyTypes: [Ingress]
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
        - port: observe
        - port: http
        - port: config
        - port: job
        - port: mq
        - port: tx
        - port: registry
