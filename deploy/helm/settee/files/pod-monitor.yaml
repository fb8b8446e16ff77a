# Generated from deploy/monitoring/pod-monitor.yaml by npm run deploy:generate.
# For the Prometheus Operator, with the nodes of deploy/kubernetes. The Helm chart has its own.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: settee
  namespace: settee
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: settee
  podMetricsEndpoints:
    - port: http
      interval: 15s
      # The leader also serves the metrics of all applications, with their own job and instance.
      honorLabels: true
      scheme: https
      tlsConfig:
        # Prometheus connects by IP address, and every node's certificate has this name.
        serverName: member
        ca:
          secret: { name: settee-files, key: ca.crt }
      authorization:
        credentials: { name: settee-env, key: SETTEE_METRICS_TOKEN }
      # The rules and the dashboard find a control plane by this label.
      relabelings:
        - { action: replace, targetLabel: settee_cluster, replacement: settee }
