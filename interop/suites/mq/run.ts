/**
 * Runs all scenarios concurrently with the official clients, each in a process that accepts the
 * same requests.
 */
import { mkdtempDisposable, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { installPip } from '@settee/interop/install'
import { buildJava, startJava, startProgram, type JavaProgram } from '@settee/interop/java'
import type { Report } from '@settee/interop/report'
import { javaScenarios } from './java-scenarios.ts'
import { installNodeClient, nodeClientVersion, startNodeClient } from './node-client.ts'
import { startQueue, target } from './queue.ts'
import { restartScenarios, scenarios } from './scenarios.ts'
import { ScenarioFixture, type Scenarios } from './fixture.ts'

interface Peer {
  readonly name: string
  readonly version: string
  readonly moreScenarios?: Scenarios
  /** The address of its queue. */
  readonly flags?: readonly string[]
  /** Installs the client at first use. Each client writes its logs into its `home`. */
  start(home: string, logFile: string): Promise<JavaProgram>
}

const here = import.meta.dirname
const scenarioLimitMs = 180_000
const versions = { python: '5.1.2', java: '5.2.2' }

const installPythonClient = () => installPip(target, `rocketmq-python-client==${versions.python}`)
const buildJavaClient = () => buildJava(join(here, '../../java/rocketmq-client'), versions.java)

const peers: readonly Peer[] = [
  {
    name: 'Node',
    version: nodeClientVersion,
    start: startNodeClient,
  },
  {
    name: 'Python',
    version: versions.python,
    async start(home, logFile) {
      const dir = await installPythonClient()
      return startProgram(
        'env',
        [`HOME=${home}`, 'python3', '-X', 'utf8', join(here, 'rocketmq-peer.py'), dir],
        logFile,
      )
    },
  },
  {
    name: 'Java',
    version: versions.java,
    moreScenarios: javaScenarios,
    flags: ['--rocketmq.tls-only'],
    async start(home, logFile) {
      return startJava({
        build: buildJavaClient(),
        mainClass: 'settee.interop.RocketMqPeer',
        properties: { 'user.home': home },
        logFile,
      })
    },
  },
]

export async function build(): Promise<void> {
  const installing = Promise.all([installNodeClient(), installPythonClient()])
  // It blocks, while the others download.
  buildJavaClient()
  await installing
}

export async function runTestSet(report: Report): Promise<void> {
  await using dir = await mkdtempDisposable(join(tmpdir(), 'settee-rocketmq-'))
  const home = join(target, 'home')
  await rm(home, { recursive: true, force: true })
  await Promise.all(
    peers.map((peer) =>
      play(report, peer, dir.path, home).catch((error: unknown) => report.fail(peer.name, error)),
    ),
  )
}

async function play(report: Report, peer: Peer, dir: string, home: string): Promise<void> {
  const { name, version, moreScenarios, flags = [] } = peer
  const wanted = Object.entries({ ...restartScenarios, ...scenarios, ...moreScenarios }).filter(
    ([title]) => report.isWanted(`${name}: ${title}`),
  )
  if (wanted.length === 0) return
  await using stack = new AsyncDisposableStack()
  const program = stack.adopt(await peer.start(home, join(target, `${name}.log`)), (one) =>
    one.stop(),
  )
  report.peer(`RocketMQ's client for ${name}`, version)
  const startQueueFixture = async (what: string) =>
    new ScenarioFixture(program, stack.use(await startQueue(dir, `${name}-${what}`, ...flags)))
  const shared = await startQueueFixture('queue')
  await shared.producer
  const checks = wanted.map(([title, scenario], i) => {
    const run = async () => {
      await scenario(
        title in restartScenarios ? await startQueueFixture(`queue-${i}`) : shared.next(),
      )
    }
    return report.group(name).check(title, run, scenarioLimitMs)
  })
  await Promise.all(checks)
}
