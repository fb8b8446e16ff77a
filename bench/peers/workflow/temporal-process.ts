/**
 * Temporal's development server on a SQLite file that it flushes, with eager starts and eager
 * activities. It runs in a network namespace, so all ports are free.
 */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { launchServer } from '@settee/bench/launch'
import { until } from '@settee/test-support/until'
import { Client } from '@temporalio/client'
import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker'
import { folder, serveApplication, stack, step } from '../../suites/workflow/application.ts'
import { versionOfPeer } from './versions.ts'

const program = process.argv[3]!
const [port, taskQueue] = [7233, 'bench']
const settings = [
  'system.enableEagerWorkflowStart=true',
  'system.enableActivityEagerExecution=true',
]
const serverPid = await launchServer(stack, port, [
  'env',
  `HOME=${folder}`,
  program,
  'server',
  'start-dev',
  '--headless',
  '--log-level=error',
  '--ip=127.0.0.1',
  `--port=${port}`,
  `--db-filename=${join(folder, 'temporal.db')}`,
  '--sqlite-pragma=journal_mode=WAL',
  '--sqlite-pragma=synchronous=FULL',
  ...settings.map((one) => `--dynamic-config-value=${one}`),
])

Runtime.install({ logger: new DefaultLogger('ERROR') })
const connection = await until(
  () => NativeConnection.connect({ address: `127.0.0.1:${port}` }).catch(() => undefined),
  { intervalMs: 200 },
)
stack.defer(() => connection.close())
const worker = await Worker.create({
  connection,
  taskQueue,
  workflowsPath: join(import.meta.dirname, 'temporal-workflows.ts'),
  activities: { step },
})
const running = worker.run()
stack.defer(() => {
  worker.shutdown()
  return running
})
// An eager start needs the worker's connection.
const client = new Client({ connection })

function runnerOf(type: string): (input: number) => Promise<unknown> {
  return (input) =>
    client.workflow.execute(type, {
      taskQueue,
      workflowId: `w${input}`,
      args: [input],
      requestEagerStart: true,
    })
}

const banner = execFileSync(program, ['--version'], { encoding: 'utf8' })
serveApplication({
  version: `${/Server ([\d.]+)/.exec(banner)![1]}, SDK ${versionOfPeer('@temporalio/worker')}`,
  serverPid,
  variants: [
    { system: 'Temporal', run: runnerOf('withActivities') },
    { system: 'Temporal, local activities', run: runnerOf('withLocalActivities') },
  ],
})
