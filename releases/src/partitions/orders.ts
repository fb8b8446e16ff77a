/**
 * A node with three partitions, workflows whose children are in other partitions, and a job that
 * runs on an executor of XXL-Job.
 */
import * as settee from 'settee'
import { credentials } from '../data/shop.ts'
import { anyPorts, startControlPlane, type ControlPlane } from '../processes.ts'

export interface PartitionsRecord {
  readonly orderIds: readonly string[]
  /** Those of each order, from 0.4.0 on. */
  readonly attributes?: Readonly<Record<string, string>>
  /** From 0.4.0 on. On another port, the former address would count as an old node. */
  readonly clusterPort?: number
  readonly executorPort: number
  /** The `logId` of each run that the executor has accepted. */
  readonly executorRuns: readonly number[]
}

export const backupName = 'backup.settee'

export const report = settee.job<string>('report')
export const paid = settee.workflowEvent<number>('paid')
export const payment = settee.defineWorkflow('payment', (flow) => flow.waitFor(paid))
export const order = settee.defineWorkflow('order', (flow, id: string) =>
  flow.child(payment, undefined, { id }),
)

export function startNode(
  data: string,
  journal: string,
  clusterPort: number,
  ...flags: string[]
): Promise<ControlPlane> {
  const args = [
    'server',
    `--data=${data}`,
    `--journal=${journal}`,
    `--cluster.port=${clusterPort}`,
    '--cluster.lease=10s',
    '--cluster.accept-risks=unflushed,asynchronous',
    '--mq.min-free=64MiB',
    '--xxl.enabled',
    '--xxl.port=0',
    ...anyPorts,
    ...flags,
  ]
  return startControlPlane(args, { env: { SETTEE_XXL_TOKEN: credentials.executorToken } })
}

export async function connect(stack: AsyncDisposableStack, url: string) {
  const app = await settee
    .createApp({ name: 'shop' })
    .use([settee.orchestrate(order), settee.orchestrate(payment)])
    .start({ argv: [`--url=${url}`, '--log.level=off', '--job.timeout=90s'] })
  return settee.workflows(stack.adopt(app, () => app.stop()).context)
}
