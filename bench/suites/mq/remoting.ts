/**
 * RocketMQ's Java client against Settee's remoting listener and against a RocketMQ broker without a
 * proxy. The client's CPU time is not counted.
 *
 *     send      asynchronous sends to four queues in turn
 *     consume   a new group reads a backlog with a push consumer, and commits. With 64 in flight it
 *               pulls 16 messages at a time from each of four queues, and with 1 in flight one
 *               message at a time from one queue. The CPU time includes the start and the stop of
 *               the consumer, and the rate is that from the first message to the last.
 */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { versionOf, type BenchOptions, type Figures, type Report } from '@settee/bench'
import { addRounds, inTurns } from '@settee/bench/rounds'
import { cpuUsOf } from '@settee/bench/usage'
import { quickStart, startJava, type JavaProgram } from '@settee/interop/java'
import { buildJavaClient, javaMainClass, target } from '../../../interop/suites/remoting/peers.ts'
import { rocketMqVersion, startRemotingRocketMq } from '../../../interop/suites/rocketmq/server.ts'
import { bodyBytes, startSettee } from './servers.ts'

interface Server {
  readonly system: string
  readonly version: string
  readonly address: string
  readonly pid: number
  /** How long to repeat all cases until the JIT compiler has warmed up. */
  readonly warmUpMs: number
}

/** `count` is the size of the backlog; a quick run has a fifth of it. */
const backlogs = [
  { inFlight: 1, queueCount: 1, count: 5000 },
  { inFlight: 64, queueCount: 4, count: 100_000 },
]
const requestTimeoutMs = 600_000

export async function measureRemoting(
  report: Report,
  options: BenchOptions,
  withRocketMq: boolean,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const client = await startJavaClient(stack, options)
  const servers = [
    await startOurs(stack),
    ...(withRocketMq ? [await startTheirs(stack, options)] : []),
  ]
  const loads: Load[] = []
  // The longest warm-up comes first, so that no server is idle for long before its first round.
  for (const server of servers.toReversed()) {
    loads.unshift(new Load(client, server, options))
    await loads[0]!.prepare()
  }
  for (const title of loads[0]!.cases.keys()) {
    const all = await inTurns(loads, options, (load) => load.cases.get(title)!())
    for (const [{ server }, rounds] of all) {
      const { system, version } = server
      addRounds(report, { case: title, system, version, ours: system === 'settee' }, rounds)
    }
  }
}

/** The cases for one server. */
class Load {
  readonly server: Server
  readonly cases = new Map<string, () => Promise<Figures>>()
  readonly #client: JavaProgram
  readonly #isQuick: boolean
  #groupCount = 0

  constructor(client: JavaProgram, server: Server, { quick }: BenchOptions) {
    this.#client = client
    this.server = server
    this.#isQuick = quick
  }

  /** Writes the backlogs, and warms client and server up. */
  async prepare(): Promise<void> {
    await this.#run('producer', { group: 'bench' })
    const durationMs = this.#isQuick ? 1000 : 2000
    for (const { inFlight } of backlogs) {
      const parameters = { topic: 'send', inFlight, queueCount: 4, durationMs }
      this.cases.set(`remoting send, ${inFlight} in flight`, () =>
        this.#run('sendLoad', parameters),
      )
    }
    for (const { inFlight, queueCount, count: fullCount } of backlogs) {
      const count = this.#isQuick ? fullCount / 5 : fullCount
      const topic = `backlog-${inFlight}`
      await this.#run('sendLoad', { topic, inFlight: 64, queueCount, count })
      this.cases.set(`remoting consume, ${inFlight} in flight`, () => {
        const name = `consumer-${this.server.system}-${++this.#groupCount}`
        const batchSize = inFlight / queueCount
        return this.#run('consumeLoad', { name, group: name, topics: [topic], count, batchSize })
      })
    }
    const endMs = performance.now() + (this.#isQuick ? 0 : this.server.warmUpMs)
    do for (const measure of this.cases.values()) await measure()
    while (performance.now() < endMs)
  }

  async #run(op: string, parameters: object): Promise<Figures> {
    const { system, address, pid } = this.server
    const cpuBeforeUs = cpuUsOf(pid)
    const request = { name: system, address, bodyBytes, ...parameters }
    const answer = await this.#client.request(op, request, requestTimeoutMs)
    const count = Number(answer['count'])
    return {
      opsPerSecond: (count * 1000) / Number(answer['elapsedMs']),
      cpuUsPerOp: (cpuUsOf(pid) - cpuBeforeUs) / count,
    }
  }
}

async function startJavaClient(
  stack: AsyncDisposableStack,
  { quick }: BenchOptions,
): Promise<JavaProgram> {
  const home = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-mq-'))).path
  const program = await startJava({
    build: buildJavaClient(),
    mainClass: javaMainClass,
    jvmArguments: ['-Xms512m', '-Xmx512m', ...(quick ? quickStart : [])],
    properties: { 'user.home': home, 'rocketmq.client.rebalance.minInterval': '10' },
    logFile: join(target, 'bench.log'),
  })
  return stack.adopt(program, () => program.stop())
}

async function startOurs(stack: AsyncDisposableStack): Promise<Server> {
  const { pid, addresses } = await startSettee(stack, 'remoting')
  const version = await versionOf('@settee/mq')
  return { system: 'settee', version, address: addresses['remoting']!, pid, warmUpMs: 8000 }
}

async function startTheirs(stack: AsyncDisposableStack, { quick }: BenchOptions): Promise<Server> {
  const options = quick ? {} : { jvmArguments: ['-Xms2g', '-Xmx2g'] }
  const rocketMq = await startRemotingRocketMq(stack, options)
  for (const topic of ['send', ...backlogs.map(({ inFlight }) => `backlog-${inFlight}`)])
    await rocketMq.addTopic(topic)
  return { ...rocketMq, system: 'RocketMQ', version: rocketMqVersion, warmUpMs: 40_000 }
}
