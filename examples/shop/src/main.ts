/**
 * The main job: a shop of three services, each with its own database, that buys things under one
 * global transaction, and of two that ship and mail through the queue; a sharded job settles the
 * orders, TCC charges cards at a bank, a saga delivers. Meanwhile processes are killed.
 *
 *     npm start                              purchases until Ctrl-C, and a console to watch
 *     npm start -- --once                    a bounded run, an audit, a JSON line
 *     npm start -- --db postgres             a real PostgreSQL instead of SQLite; or a URL
 *     npm start -- --db mixed                one transaction over PostgreSQL and MariaDB
 *     npm start -- --once --nodes 3          three control planes: killed, paused, cut off
 */
import { describeConfig, isSetteeError, parseConfig, type Config } from '@settee/kit'
import { createControlPlane } from '@settee/server'
import { formatTable } from 'settee/table'
import { runDemo } from './demo.ts'
import { maxSeats } from './nodes/network.ts'
import { runOnce } from './once.ts'
import { ProcessFailure } from './processes.ts'
import { startShop, type Shop, type ShopOptions } from './shop.ts'
import { createProgressLine } from './terminal.ts'

const schema = {
  once: { type: 'boolean', default: false, summary: 'Run a bounded workload and audit it.' },
  db: {
    type: 'string',
    default: 'sqlite',
    summary: 'sqlite, postgres, mariadb, mixed (both), sharded, or a postgres:// or mysql:// URL.',
  },
  nodes: { type: 'integer', default: 1, summary: 'Control planes; several share a PostgreSQL.' },
  rolling: {
    type: 'boolean',
    default: false,
    summary: 'The only fault is a rolling restart of the nodes.',
  },
  standby: {
    type: 'string',
    default: '',
    summary: "sync or async: the nodes' PostgreSQL is killed, and such a standby promoted.",
  },
  purchases: {
    type: 'integer',
    default: 400,
    summary: 'Purchases of --once; with nodes, the least.',
  },
  concurrency: { type: 'integer', default: 16, summary: 'Purchases at a time of --once.' },
  seed: { type: 'integer', default: 1, summary: 'Chooses what is bought by --once.' },
  'http.port': { type: 'port', default: 7091, summary: 'Port of the console.' },
  'tx.port': { type: 'port', default: 8091, summary: 'Port of the transaction coordinator.' },
  'registry.port': { type: 'port', default: 9600, summary: 'Port of the registry.' },
  'observe.port': { type: 'port', default: 4318, summary: 'Port that takes traces (OTLP).' },
} as const

const standbyKinds = ['sync', 'async'] as const

/** What a shell reports for a process that was interrupted. */
const interruptedExitCode = 130

async function main(argv: readonly string[]): Promise<number> {
  if (argv.includes('--help')) {
    process.stdout.write(`Usage: npm start -- [OPTIONS]\n\n${describeConfig(schema)}\n`)
    return 0
  }
  const { config, positional } = parseConfig(schema, {
    argv,
    env: process.env,
    // Whoever has a control plane of their own may have set it up there.
    otherKeys: Object.keys(createControlPlane().settings),
  })
  if (positional.length > 0) return fail(`unknown argument ${positional[0]}; --help lists options`)
  const { once: isOnce, nodes, rolling } = config
  const standby = standbyKinds.find((kind) => kind === config.standby)
  const mistake = findMistake(config)
  if (mistake !== undefined) return fail(mistake)
  const progress = createProgressLine()
  let isOver = false
  const options: ShopOptions = {
    db: config['db'],
    nodeCount: nodes,
    standby,
    wantsNetwork: isOnce && nodes > 1 && !rolling && standby === undefined,
    // A bounded run must not be in the way of anything that runs already.
    ports: isOnce
      ? { http: 0, tx: 0, registry: 0, observe: 0 }
      : {
          http: config['http.port'],
          tx: config['tx.port'],
          registry: config['registry.port'],
          observe: config['observe.port'],
        },
    // The one is killed at the worst moment; the other settles slowly enough to be watched.
    ...(isOnce
      ? { isShippingStuck: !rolling }
      : { settlementCron: '*/10 * * * * ?', bankAnswerMs: 1200 }),
    // Nodes that stop miss each other, and the JSON line has to be the last.
    onProgress: (sentence) => void (isOver || progress.log(`  ${sentence}`)),
  }
  const signal = whenStopRequested(() => progress.log('  Stopping everything'))
  const run = async (shop: Shop): Promise<boolean> =>
    isOnce
      ? runOnce(shop, { ...config, standby, signal }, progress).finally(() => (isOver = true))
      : runDemo(shop, progress, signal).then(() => true)
  try {
    return (await runShop({ ...options, signal }, run)) ? 0 : 1
  } catch (error) {
    // Whatever fails after a request to stop fails because of it.
    if (!signal.aborted) throw error
    return interruptedExitCode
  }
}

function findMistake({ once, nodes, rolling, standby }: Config<typeof schema>): string | undefined {
  if (nodes < 1 || nodes > maxSeats) return `--nodes is ${nodes}, but must be 1 to ${maxSeats}`
  if (!['', ...standbyKinds].includes(standby)) return '--standby must be sync or async'
  if (rolling && standby !== '') return '--rolling and --standby are two runs; choose one'
  const lacksNodes = (rolling || standby !== '') && !(once && nodes > 1)
  return lacksNodes ? '--rolling and --standby need --once and --nodes 2 or more' : undefined
}

async function runShop(
  options: ShopOptions,
  run: (shop: Shop) => Promise<boolean>,
): Promise<boolean> {
  const shop = await startShop(options)
  try {
    printStartTable(shop)
    return await run(shop)
  } finally {
    await shop.stop()
  }
}

function printStartTable(shop: Shop): void {
  const table = formatTable(['component', 'address', 'protocol', 'runs in'], shop.components())
  process.stdout.write(
    `\n${table}\n\n  databases: ${shop.databases.description}\n` +
      `  console:   ${shop.httpUrl}\n  stop:      Ctrl-C\n\n`,
  )
}

/** @param onRequest called at once; stopping may take a moment. A second request does not wait. */
function whenStopRequested(onRequest: () => void): AbortSignal {
  const controller = new AbortController()
  const onSignal = (): void => {
    if (controller.signal.aborted) process.exit(interruptedExitCode)
    controller.abort()
    onRequest()
  }
  process.on('SIGINT', onSignal)
  process.on('SIGTERM', onSignal)
  return controller.signal
}

function fail(sentence: string): number {
  process.stderr.write(`settee shop: ${sentence.replace(/^settee: /, '')}\n`)
  return 1
}

try {
  process.exitCode = await main(process.argv.slice(2))
} catch (error) {
  if (!isSetteeError(error) && !(error instanceof ProcessFailure)) throw error
  process.exitCode = fail(error.message)
}
