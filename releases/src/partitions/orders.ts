/** A node with three partitions, and workflows whose children are in other partitions. */
import * as settee from 'settee'
import { anyPorts, startControlPlane, type ControlPlane } from '../processes.ts'

export interface PartitionsRecord {
  readonly orderIds: readonly string[]
}

export const backupName = 'backup.settee'

export const paid = settee.workflowEvent<number>('paid')
export const payment = settee.defineWorkflow('payment', (flow) => flow.waitFor(paid))
export const order = settee.defineWorkflow('order', (flow, id: string) =>
  flow.child(payment, undefined, { id }),
)

export function startNode(
  data: string,
  journal: string,
  ...flags: string[]
): Promise<ControlPlane> {
  return startControlPlane([
    'server',
    `--data=${data}`,
    `--journal=${journal}`,
    '--cluster.port=0',
    '--cluster.lease=10s',
    '--cluster.accept-risks=unflushed,asynchronous',
    '--mq.min-free=64MiB',
    ...anyPorts,
    ...flags,
  ])
}

export async function connect(stack: AsyncDisposableStack, url: string) {
  const app = await settee
    .createApp({ name: 'shop' })
    .use([settee.orchestrate(order), settee.orchestrate(payment)])
    .start({ argv: [`--url=${url}`, '--log.level=off', '--job.timeout=90s'] })
  return settee.workflows(stack.adopt(app, () => app.stop()).context)
}
