/** Sets of values that together use every template of the chart. */
import { createCertificate } from '@settee/wire/internal/secure'

/** Has the characters that mean something in a URL, in YAML, in a template, and to Kubernetes. */
export const awkwardText = `a b+c/d?e#f@g:h%41&="'\\$(POD)$\${{ .x }},字`

const ca = createCertificate('database', { isAuthority: true }).cert

export const valueSets = {
  postgres: {
    journal: { url: 'postgres://ada@db-a,db-b:5433/settee?cluster=x', password: awkwardText, ca },
    partitions: {
      count: 6,
      placement: 'load',
      journals: '3=postgres://ada:$(POD)@db-c/a 4-5=mysql://ada@db-d/a',
    },
    admin: { password: awkwardText },
    applications: { order: { namespace: 'shop' } },
    backup: { enabled: true },
    env: {
      SETTEE_ZONE: awkwardText,
      SETTEE_STATE_MAX_SIZE: 200_000_000,
      SETTEE_NACOS_ENABLED: true,
      SETTEE_REMOTING_ENABLED: true,
    },
    extraPorts: { nacos: 8848, 'nacos-grpc': 9848, remoting: 9876 },
  },
  mysql: {
    journal: { url: 'mysql://ada@db/settee?ssl-mode=VERIFY_CA', password: awkwardText, ca },
    partitions: { count: 2, journals: '1=mysql://ada@db-b/settee' },
    secrets: { configKey: 'ab'.repeat(32) },
    tls: { existingSecret: 'own-tls' },
    restore: { claim: 'old-backups', file: 'monday $(POD).settee' },
    antiAffinity: false,
    storage: { size: '1Gi', className: 'local' },
    image: { repository: 'localhost/settee', tag: '1.10', pullPolicy: 'Never', pullSecrets: ['a'] },
    nodeSelector: { disk: 'ssd' },
    tolerations: [{ key: 'a', operator: 'Exists' }],
  },
  raft: {
    journal: { raft: true },
    replicas: 5,
    tls: { certManager: { enabled: true } },
    ingress: { enabled: true, host: 'settee.example', className: 'nginx', tlsSecret: 'public' },
    networkPolicy: { httpClients: [{ ipBlock: { cidr: '10.0.0.0/8' } }] },
    podMonitor: { enabled: true, labels: { release: 'prometheus' } },
    prometheusRule: { enabled: true },
  },
  diskless: {
    journal: { url: 'postgres://ada@db/settee' },
    storage: { diskless: true },
    secrets: { configKey: 'ab'.repeat(32) },
    tls: { existingSecret: 'own-tls' },
    backup: { enabled: true, existingClaim: 'backups' },
    restore: { claim: 'backups' },
    env: { SETTEE_CLUSTER_REQUIRE_JOURNAL: true, SETTEE_OBSERVE_TRACES: false },
  },
} as const
