# Other runtimes and TypeScript services call the runtime's RPC port. Nothing else needs to reach the pod:
# the runtime opens its connections to the control plane itself. Egress is not restricted.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: orders
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: orders }
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels: { settee-client: 'true' }
      ports:
        - port: 12200
