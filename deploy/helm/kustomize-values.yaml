# The values from which npm run deploy:generate renders deploy/kubernetes. They keep its names and
# selectors, which a running cluster cannot change, and the two Secrets of deploy/secrets.sh.
image: { repository: settee }
name: settee
nodesService: nodes
selectorLabels: { app.kubernetes.io/name: settee }
journal: { existingSecret: settee-env }
secrets: { existingSecret: settee-env }
admin: { existingSecret: settee-files }
tls: { existingSecret: settee-files }
upgrade: { automatic: false }
