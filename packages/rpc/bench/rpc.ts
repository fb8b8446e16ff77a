/**
 * Measures a unary echo with 64 calls in flight on one connection, and client and server in separate
 * processes.
 *
 *     text      128 bytes of text, against gRPC and against two baselines without codec, contract
 *               and promises: the same Bolt frames, and length-prefixed frames
 *     tracing   the text with and without traces and metrics, in turns
 *     sofarpc   one bean in Hessian over Bolt, against sofa-rpc-node and Java's SOFARPC
 *     dubbo     the same bean over Dubbo's protocol, against Java's Dubbo
 */
import {
  casesOf,
  createReport,
  startProcess,
  type BenchOptions,
  type Finding,
  type Report,
  type Row,
} from '@settee/bench'
import { addRounds, roundCountOf } from '@settee/bench/rounds'
import type { Measurement } from './rpc/client-process.ts'
import { measureJava, type JavaFramework } from './rpc/java-peers.ts'

const inFlight = 64

type Measure = (options: BenchOptions) => Promise<Measurement>

interface Case {
  readonly title: string
  /** Begins the titles of the rows for each process. */
  readonly prefix: string
  /** By title. Those of Settee begin with `settee`. */
  readonly systems: Readonly<Record<string, Measure>>
}

const cases: Readonly<Record<string, Case>> = {
  text: {
    title: 'echo 128 B',
    prefix: '',
    systems: {
      settee: inNode('settee'),
      'settee, everything observed': inNode('traced'),
      'raw echo, Bolt frames': inNode('bolt'),
      'raw echo, length and bytes': inNode('raw'),
      '@grpc/grpc-js': inNode('grpc-js'),
      '@connectrpc/connect-node': inNode('connect'),
    },
  },
  sofarpc: {
    title: 'bean over Bolt',
    prefix: 'Bolt, ',
    systems: {
      settee: inNode('settee-bolt'),
      'sofa-rpc-node': inNode('sofa-rpc-node'),
      ...inJava('SOFARPC', 'sofarpc'),
    },
  },
  dubbo: {
    title: 'bean over Dubbo',
    prefix: 'Dubbo, ',
    systems: { settee: inNode('settee-dubbo'), ...inJava('Dubbo', 'dubbo') },
  },
}

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('rpc', options)
  for (const name of casesOf(options, [...Object.keys(cases), 'tracing'])) {
    if (name === 'tracing') {
      await measureTracing(report, options)
      continue
    }
    const { title, prefix, systems } = cases[name]!
    for (const [system, measureSystem] of Object.entries(systems)) {
      const { version, figures, clientUs, serverUs } = await measureSystem(options)
      const add = (part: string, partFigures: Finding['figures']): void =>
        report.add({
          system,
          version,
          ours: system.startsWith('settee'),
          case: part,
          figures: partFigures,
        })
      add(title, figures)
      add(`${prefix}client alone`, { cpuUsPerOp: clientUs })
      add(`${prefix}server alone`, { cpuUsPerOp: serverUs })
    }
  }
  return report.rows()
}

async function measureTracing(report: Report, options: BenchOptions): Promise<void> {
  const rounds = { untraced: [] as Measurement[], traced: [] as Measurement[] }
  for (let round = 0; round < roundCountOf(options); round++) {
    rounds.untraced.push(await inNode('settee')(options))
    rounds.traced.push(await inNode('traced')(options))
  }
  for (const [mode, measurements] of Object.entries(rounds)) {
    const label = { system: 'settee', version: measurements[0]!.version, ours: true }
    const figures = measurements.map((measurement) => measurement.figures)
    addRounds(report, { ...label, case: `echo 128 B, ${mode}`, figures: {} }, figures)
  }
}

/** @param name the file of the system in `rpc/`. */
function inNode(name: string): Measure {
  return async (options) => {
    const args = [name, String(inFlight), options.quick ? 'quick' : 'full']
    const client = await startProcess(new URL('./rpc/client-process.ts', import.meta.url), args)
    await client.stop()
    return client.ready as Measurement
  }
}

function inJava(title: string, framework: JavaFramework): Case['systems'] {
  return {
    [`${title}, threads`]: (options) => measureJava(framework, 'threads', inFlight, options),
    [`${title}, callbacks`]: (options) => measureJava(framework, 'callbacks', inFlight, options),
  }
}
