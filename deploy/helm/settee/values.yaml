# A release needs image.repository and a journal. See docs/operations/deploy.md.

image:
  # Where you have pushed the image of deploy/Dockerfile.
  repository: ''
  # Empty means the version of the chart. Quote a tag of digits, or use --set-string.
  tag: ''
  # Such as sha256:…; it takes the place of the tag.
  digest: ''
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# With Raft, this is 3, 5 or 7, and cannot be changed later.
replicas: 3

# Set exactly one of url, existingSecret and raft.
journal:
  # postgres://USER@HOST/DATABASE or mysql://USER@HOST/DATABASE.
  url: ''
  # The password for url, with any characters and without escapes. A final line end is ignored.
  password: ''
  # A Secret that has the whole URL, and the key under which it has it.
  existingSecret: ''
  existingSecretKey: SETTEE_JOURNAL
  # Whether the nodes keep the journal on their own volumes.
  raft: false
  # The private CA of the database: as PEM text, or as a Secret with the key ca.crt. Its path in a
  # pod is /etc/settee/node/database-ca.crt. The chart adds sslrootcert to url, and also
  # sslmode=verify-full unless url has a mode. It does not change the URL in existingSecret.
  ca: ''
  caSecret: ''
  # Confirms that the same database has a new address. The refusal of the change shows the value.
  movedFrom: ''

# Spreads jobs, sagas and workflows over the nodes. It needs a database, not Raft.
partitions:
  # The cluster grows to this number, and never shrinks.
  count: 1
  # even: all nodes lead partitions. load (recommended): only as many as the load needs.
  placement: even
  # The databases of partitions that are not in that of the journal, with whole URLs:
  # '3=postgres://… 4-5=postgres://…'. Name a database before its partition exists, and keep it.
  journals: ''
  # In place of journals: a Secret that has this text, and the key under which it has it.
  existingSecret: ''
  existingSecretKey: SETTEE_PARTITION_JOURNALS

# What is empty is generated at the installation, and kept by upgrades and by helm uninstall.
secrets:
  # The shared token; NEW,OLD while you change it.
  token: ''
  # The key for secret settings, followed by former keys, comma-separated.
  configKey: ''
  # Opens only /metrics.
  metricsToken: ''
  # In place of these three: a Secret with SETTEE_TOKEN, SETTEE_CONFIG_KEY and, for the PodMonitor,
  # SETTEE_METRICS_TOKEN. All its keys become variables of the nodes.
  existingSecret: ''

# The user "admin". The backup logs in as this user.
admin:
  # At least 12 characters; empty generates one.
  password: ''
  # In place of the password: a Secret with the key admin-password.
  existingSecret: ''

# By default, the chart creates a CA and issues the certificates.
tls:
  # Lifetime of a certificate. An upgrade in the last third of it renews the certificate.
  days: 365
  # Any change of this value renews all certificates with the same CA. No node restarts.
  renewal: 0
  # Further DNS names for the certificate of the nodes.
  hosts: []
  # A Secret with ca.crt, tls.crt and tls.key. The certificate needs serverAuth and clientAuth, and
  # the names *.NAME-nodes.NAMESPACE.svc and NAME.NAMESPACE.svc.
  existingSecret: ''
  certManager:
    enabled: false
    # An issuer that only Settee uses, and that fills in ca.crt: { kind: ClusterIssuer, name: … }.
    # Empty creates a CA and an Issuer in the namespace of the release.
    issuerRef: {}

# Each application gets the Secret APPLICATION-NAME-tls in its namespace, with ca.crt, tls.crt and
# tls.key, and the network policy admits that namespace. Example: { order: { namespace: shop } }.
# `hosts` adds DNS names to its certificate.
applications: {}

# Further variables of the nodes, such as { SETTEE_CLUSTER_LEASE: 3s }. In place of a text, you can
# give the contents of a valueFrom, such as { secretKeyRef: { name: …, key: … } }.
# Where pods have IPv6 addresses, set SETTEE_HOST to '::'.
env: {}
# The ports of listeners that env turns on, such as { nacos: 8848, nacos-grpc: 9848 }.
# With { remoting: 9876 }, RocketMQ's clients are routed to the Service, which also gets 9874.
extraPorts: {}
extraVolumes: []
extraVolumeMounts: []

storage:
  # Whether the nodes have no volumes. The messages are then in the journal's database, and a
  # pod loses its traces when it is replaced. See docs/reference/deployment/options.md.
  diskless: false
  # Confirms that "settee mq move --to database" has succeeded, so that a release may drop its volumes.
  messagesMoved: false
  # Kubernetes does not allow a change of these two after the installation.
  size: 40Gi
  # Empty means the default StorageClass.
  className: ''

# There is no CPU limit, because a throttled leader delays all clients.
resources:
  requests: { cpu: '1', memory: 2Gi }
  limits: { memory: 2Gi }
# For the pods that upgrade, back up and restore. A restore holds the journal in memory.
jobResources:
  requests: { cpu: 100m, memory: 256Mi }
  limits: { memory: 2Gi }

# Whether each node needs a machine of its own. Turn it off only to try the chart.
antiAffinity: true
nodeSelector: {}
tolerations: []
priorityClassName: ''
# Whether pods run as user and group 10001. Turn it off where the platform assigns them, as OpenShift does.
fixedUser: true
# For the pods of the nodes.
podLabels: {}
podAnnotations: {}
# For the pods of the Jobs, which never end if a service mesh adds an ordinary container to them.
jobPodLabels: {}
jobPodAnnotations: {}

disruptionBudget:
  enabled: true

upgrade:
  # Whether helm upgrade and helm rollback replace the pods. Otherwise you delete them yourself.
  automatic: true
  # How long a replaced node may take to be ready and in sync.
  nodeTimeoutSeconds: 240

# Namespaces with the label settee-client=true always reach all ports except those between nodes.
networkPolicy:
  enabled: true
  # Further peers, as in the `from` of a NetworkPolicy, that reach these ports.
  clients: []
  # Peers that reach only the port http, such as Prometheus and an ingress controller.
  httpClients: []

# For the console and the commands. The controller must call the nodes over HTTPS.
ingress:
  enabled: false
  host: ''
  className: ''
  # The Secret with the certificate for the host; empty uses the default of the controller.
  tlsSecret: ''
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS

backup:
  enabled: false
  schedule: 0 2 * * *
  timeZone: Etc/UTC
  # How many backups stay. The volume needs room for one more. Each includes all waiting work.
  keep: 7
  # Empty creates the claim NAME-backups, which helm uninstall keeps.
  existingClaim: ''
  size: 100Gi
  className: ''

# Fills a new release from a backup. It needs an empty database or Raft, and the old key for secret
# settings in secrets.configKey or secrets.existingSecret. Upgrades do not repeat the restore.
restore:
  # The claim with the backups, in the namespace of the release.
  claim: ''
  # The name of a file on it; empty means the newest backup.
  file: ''

# These need the Prometheus Operator. The labels are those by which your Prometheus selects them.
podMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  # The alerts cover all releases that a Prometheus scrapes, so turn them off in all but one.
  alerts: true
  # With backup.enabled, an alert fires if no backup has succeeded for this long.
  maxBackupAgeHours: 30
  labels: {}

# These three cannot be changed after the installation.
# NAME, with which the names of all objects begin; empty means the name of the release.
name: ''
# The headless Service; empty means NAME-nodes.
nodesService: ''
# Empty selects the nodes by app.kubernetes.io/name and app.kubernetes.io/instance.
selectorLabels: {}
