/**
 * The original RocketMQ in one JVM, with all that it writes in a temporary folder. Name server and
 * brokers listen on loopback; the two ports of the proxy and the one for replicas have no such
 * setting.
 */
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { unverifiedStart, type JavaBuild, buildJava, startJava } from '@settee/interop/java'

export const rocketMqVersion = '5.5.0'

export interface RocketMqOptions {
  /**
   * `local`: one broker inside the proxy, which is the fastest setup. It flushes before it answers.
   * `cluster`: two brokers behind the proxy, which flush in the background.
   */
  readonly mode: 'local' | 'cluster'
  /** The credentials that the proxy requires. Default: none. */
  readonly user?: { readonly username: string; readonly password: string }
  /** Default: options for a quick start, which are not suitable for benchmarks. */
  readonly jvmArguments?: readonly string[]
}

export interface RocketMq {
  /** The gRPC address. */
  readonly address: string
  readonly pid: number
  /** With four queues on each broker. */
  addTopic(name: string, type: string): Promise<unknown>
  /** A group for the type FIFO is ordered. */
  addGroup(name: string, type: string, maxRetries?: number): Promise<unknown>
  /** Runs `mqadmin …`, replacing NAMESRV and CLUSTER with this server's values. */
  run(line: string): Promise<unknown>
}

export interface RemotingRocketMq {
  /** The address of the name server. */
  readonly address: string
  readonly pid: number
  /** With four queues, for messages of any type. */
  addTopic(name: string): Promise<unknown>
  /** The number of messages above the offsets that the group has committed. */
  lagOf(topic: string, group: string): Promise<number>
  /** Shuts the broker down, and starts it again from its files. */
  restartBroker(): Promise<unknown>
}

const smallJvm = ['-Xmx1g', ...unverifiedStart]
/** The time limit of each of its programs, which take a few seconds on an idle machine. */
const startTimeoutMs = 240_000
const cluster = 'DefaultCluster'
const host = '127.0.0.1'
/**
 * If the flush of a renewed lease takes more than 3 s, a broker reports an error although the
 * renewal takes effect. After the client's retry, it delivers the message twice. So these brokers
 * never wait for the disk, and do not refuse requests because the machine is busy.
 */
const clusterBrokerSettings = {
  flushDiskType: 'ASYNC_FLUSH',
  brokerFastFailureEnable: false,
  osPageCacheBusyTimeOutMills: 60_000,
  mappedFileSizeCommitLog: 64 * 2 ** 20,
}

export function buildRocketMq(): JavaBuild {
  return buildJava(join(import.meta.dirname, '../../java/rocketmq-server'), rocketMqVersion)
}

/** The JVM with its name server, and without brokers. */
async function startNameServer(
  stack: AsyncDisposableStack,
  name: string,
  { user, jvmArguments = smallJvm }: Omit<RocketMqOptions, 'mode'>,
) {
  const build = buildRocketMq()
  const home = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-rocketmq-'))).path
  const listenPort = await freePort()
  const namesrvAddr = `${host}:${listenPort}`
  const jvm = await startJava({
    build,
    mainClass: 'settee.interop.RocketMqServer',
    jvmArguments,
    properties: {
      'user.home': home,
      'java.io.tmpdir': home,
      'rocketmq.home.dir': home,
      RMQ_PROXY_HOME: home,
      'rocketmq.namesrv.addr': namesrvAddr,
      ...(user && { 'admin.username': user.username, 'admin.password': user.password }),
    },
    logFile: join(build.target, `${name}.log`),
  })
  stack.defer(() => jvm.stop())
  const run = (op: string, ...words: string[]) => jvm.request(op, { words }, startTimeoutMs)
  await run(
    'mqnamesrv',
    '-c',
    await writeSettings(join(home, 'namesrv.conf'), { bindAddress: host, listenPort }),
  )
  return { home, namesrvAddr, pid: jvm.pid, run }
}

/**
 * Starts a name server and one broker without a proxy, as remoting clients usually find them.
 * @param settings of the broker, in addition to the usual ones.
 */
export async function startRemotingRocketMq(
  stack: AsyncDisposableStack,
  options: Omit<RocketMqOptions, 'mode'>,
  settings: object = {},
): Promise<RemotingRocketMq> {
  const { home, namesrvAddr, pid, run } = await startNameServer(stack, 'remoting', options)
  const { user } = options
  const file = await writeSettings(join(home, 'broker.conf'), {
    ...(await brokerSettings(home, 'broker-a', { ...options, mode: 'local' })),
    autoCreateSubscriptionGroup: true,
    // Otherwise, a broker on a busy machine refuses sends that have waited for 200 ms.
    brokerFastFailureEnable: false,
    syncFlushTimeout: 60_000,
    ...(user && {
      authenticationEnabled: true,
      innerClientAuthenticationCredentials: JSON.stringify({
        accessKey: user.username,
        secretKey: user.password,
      }),
    }),
    ...settings,
  })
  await run('mqbroker', '-c', file)
  await run('await', '1')
  return {
    address: namesrvAddr,
    pid,
    addTopic: (name) => run('topic', name, 'MIXED'),
    restartBroker: () => run('shutdown').then(() => run('mqbroker', '-c', file)),
    lagOf: async (topic, group) => Number((await run('lag', topic, group))['lag']),
  }
}

/** Fetches the jars when that is needed; the JVM and its files end with `stack`. */
export async function startRocketMq(
  stack: AsyncDisposableStack,
  options: RocketMqOptions,
): Promise<RocketMq> {
  const { mode, user } = options
  const { home, namesrvAddr, pid, run } = await startNameServer(stack, mode, options)
  const brokerFile = async (name: string) =>
    writeSettings(join(home, `${name}.conf`), await brokerSettings(home, name, options))
  if (mode === 'cluster') {
    for (const name of ['broker-a', 'broker-b']) await run('mqbroker', '-c', await brokerFile(name))
    // A started broker may not be registered yet, and would then miss topics, including the proxy's
    // own.
    await run('await', '2')
  }
  const proxy = {
    rocketMQClusterName: cluster,
    proxyMode: mode,
    namesrvAddr,
    grpcServerPort: await freePort(),
    remotingListenPort: await freePort(),
    enablePrintJstack: false,
    ...(mode === 'local' && { brokerConfigPath: await brokerFile('broker-a') }),
    // By default, a missing topic or group is cached for 20 s.
    ...(mode === 'cluster' && {
      topicRouteServiceCacheRefreshSeconds: 2,
      topicConfigCacheRefreshSeconds: 2,
      subscriptionGroupConfigCacheRefreshSeconds: 2,
    }),
    ...(user && {
      authenticationEnabled: true,
      authenticationMetadataProvider:
        'org.apache.rocketmq.proxy.auth.ProxyAuthenticationMetadataProvider',
    }),
  }
  await writeFile(join(home, 'proxy.json'), JSON.stringify(proxy))
  await run('mqproxy', '-pc', join(home, 'proxy.json'))
  if (mode === 'local') await run('await', '1')
  return {
    address: `${host}:${proxy.grpcServerPort}`,
    pid,
    addTopic: (name, type) => run('topic', name, type),
    addGroup: (name, type, maxRetries = 16) => run('group', name, type, String(maxRetries)),
    run: (line) =>
      run(
        'mqadmin',
        ...line.replace('NAMESRV', namesrvAddr).replace('CLUSTER', cluster).split(' ').slice(1),
      ),
  }
}

async function brokerSettings(
  home: string,
  brokerName: string,
  { mode, user }: RocketMqOptions,
): Promise<object> {
  return {
    brokerClusterName: cluster,
    brokerName,
    brokerIP1: host,
    enablePropertyFilter: true,
    brokerIP2: host,
    bindAddress: host,
    listenPort: await freePort(-2),
    haListenPort: await freePort(),
    storePathRootDir: join(home, brokerName),
    flushDiskType: 'SYNC_FLUSH',
    enableMixedMessageType: true,
    recallMessageEnable: true,
    // As in production. Otherwise, asking for a group would create it.
    autoCreateSubscriptionGroup: false,
    ...(mode === 'cluster' && clusterBrokerSettings),
    ...(user && {
      authenticationMetadataProvider:
        'org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider',
      initAuthenticationUser: JSON.stringify(user),
    }),
  }
}

async function writeSettings(file: string, settings: object): Promise<string> {
  await writeFile(
    file,
    Object.entries(settings).map((entry) => `${entry.join('=')}\n`),
  )
  return file
}
