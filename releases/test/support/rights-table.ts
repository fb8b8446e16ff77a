/**
 * Who may use each route and listener of a control plane that has no access rules. A new route or
 * listener needs a row here. The commands of `settee` reach a control plane only through these.
 */

/** What each caller sends as its token, password or secret key. */
export const callers = [
  'nobody',
  'order',
  'reports',
  'sharedToken',
  'viewer',
  'operator',
  'admin',
  'metricsToken',
  'nacosClient',
  'rocketMqClient',
  'rocketMqAdmin',
  'xxlExecutor',
] as const
export type CallerName = (typeof callers)[number]
type Callers = readonly CallerName[]

const services: Callers = ['order', 'reports']
const applications: Callers = [...services, 'sharedToken']

export const callersByLevel = {
  applicationsRead: [...applications, 'viewer', 'operator', 'admin'],
  applicationsWrite: [...applications, 'operator', 'admin'],
  viewer: ['viewer', 'operator', 'admin'],
  operator: ['operator', 'admin'],
  admin: ['admin'],
} as const satisfies Record<string, Callers>
export type Level = keyof typeof callersByLevel

/** The methods of the HTTP API, by module and level. */
// prettier-ignore
export const methods: Readonly<Record<string, Partial<Record<Level, string>>>> = {
  system: { applicationsRead: 'overview', viewer: 'incidents find chain', operator: 'changes exportChanges', admin: 'noteBreak' },
  observe: { viewer: 'traces map operations series store', operator: 'trace' },
  cluster: { viewer: 'nodes', operator: 'stepDown forget addMember removeMember' },
  format: { viewer: 'list show', admin: 'raise' },
  installation: { applicationsRead: 'check', viewer: 'list show', admin: 'release' },
  login: { admin: 'users addUser setRole resetPassword removeUser endSessions' },
  access: {
    applicationsRead: 'policy',
    viewer: 'list show check unused instances tokens certificates',
    operator: 'traffic draft',
    admin: 'set delete acceptUnused publish createToken revokeToken revokeCertificate restoreCertificate',
  },
  application: { viewer: 'list show instances startup', operator: 'changes' },
  config: {
    viewer: 'applications show history difference documents',
    operator: 'set unset replace rollout advance abort adopt forget revert document publish remove',
  },
  guard: { viewer: 'resources seconds rules unmatched' },
  mesh: { viewer: 'list show' },
  runtime: { viewer: 'list show' },
  gateway: { applicationsRead: 'listAttempts', applicationsWrite: 'identifySites', viewer: 'list show' },
  registry: {
    viewer: 'services totals service applications drains overrides instances',
    operator: 'release drain undrain setWeight resetWeight block unblock pause resume addInstance removeInstance setInstances',
  },
  discovery: { applicationsRead: 'services instances watch', applicationsWrite: 'register unregister' },
  tx: { viewer: 'overview transactions stuck', operator: 'transaction repairBranch retry erase resolve orphans settleOrphan' },
  job: {
    viewer: 'list show next firings workers limits calendars calendar',
    operator: 'firing log add edit reset declare run pause resume cancel retry promote replay remove setCalendar removeCalendar',
  },
  saga: {
    viewer: 'list definitions definition reports',
    operator: 'show start signal forward compensate skip dismiss dismissEnded dismissReports erase abandon',
  },
  workflow: {
    viewer: 'list definitions reports',
    operator: 'show value query histories start signal withdraw cancel terminate dismissReports erase retry skip dismiss bulk',
  },
  partition: { viewer: 'list', operator: 'grow drain resume' },
  sharding: { applicationsRead: 'show', viewer: 'list status', admin: 'set' },
  state: { viewer: 'list', operator: 'locks sequences release' },
  kv: { viewer: 'status', operator: 'list', admin: 'value' },
  alerts: { viewer: 'list rules quiets webhooks', operator: 'set remove quiet silence unquiet test' },
  backup: { admin: 'take' },
  mq: {
    viewer: 'topics topic lag store replicas',
    operator: 'messages message send replay skip dead revive discard unsubscribe remove setQueues resume open prune dismiss move halves endHalf endHalves accounts',
    admin: 'subscribe declare acceptLoss quarantine lost importAccounts removeAccount',
  },
}

/** The paths of the HTTP port that belong to no method. */
export const paths: Readonly<Record<string, Callers>> = {
  '/health': callers,
  '/ready': callers,
  '/actuator/health': callers,
  '/api/login/me': callers,
  '/metrics': ['sharedToken', 'metricsToken'],
  '/api/v1/openapi.json': callersByLevel.viewer,
  '/actuator/startup': ['sharedToken'],
}

/**
 * The uses of the other listeners, by listener. Those that are open to all have no secret in their
 * protocol, and need a certificate beyond loopback.
 */
export const uses = {
  observe: { 'send traces': applications },
  config: { 'get the settings of order': ['order', 'sharedToken'] },
  state: {
    connect: applications,
    'read the state of order': ['order', 'sharedToken'],
    'write the state of order': ['order', 'sharedToken'],
  },
  mq: { connect: applications },
  job: { connect: applications },
  tx: { 'begin a transaction': callers },
  registry: { 'publish a provider': callers },
  'sofa-registry': { 'list the servers': callers },
  xds: { subscribe: applications },
  nacos: {
    'register an instance': [...services, 'nacosClient'],
    'read order.yaml': ['order', 'nacosClient'],
    'read order.yaml over gRPC': ['order', 'nacosClient'],
    'write order.yaml': ['nacosClient'],
    'read the settings of order': ['order', 'nacosClient'],
    'write the settings of order': [],
    'read the drains': [],
    'write the drains': [],
    'delete the drains': [],
  },
  rocketmq: { send: [...services, 'rocketMqClient', 'rocketMqAdmin'] },
  remoting: {
    send: [...services, 'rocketMqClient', 'rocketMqAdmin'],
    'delete a topic': ['rocketMqAdmin'],
  },
  xxl: { 'register an executor': [...services, 'xxlExecutor'] },
} as const satisfies Record<string, Record<string, Callers>>
