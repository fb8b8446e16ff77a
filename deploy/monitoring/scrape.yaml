# A configuration for Prometheus. Enter your nodes, and put ca.crt and metrics-token beside this file.
rule_files:
  - rules.yaml

scrape_configs:
  - job_name: settee
    scrape_interval: 15s
    # The leader also serves the metrics of all applications, with their own job and instance.
    honor_labels: true
    scheme: https
    tls_config:
      ca_file: ca.crt
    authorization:
      credentials_file: metrics-token
    static_configs:
      - targets: ['a.example:7091', 'b.example:7091', 'c.example:7091']
        # The rules and the dashboard find a control plane by this label.
        labels:
          settee_cluster: settee
