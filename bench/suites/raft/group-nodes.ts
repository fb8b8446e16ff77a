/** Runs three processes of group-process.ts. */
import { join } from 'node:path'
import { startProcess, type NodeProcess } from '@settee/bench'
import { until } from '@settee/test-support/until'
import { findAddresses, names, type Setup } from './setup.ts'

export interface NodeState {
  /** The number of groups that the node leads. */
  readonly ledCount: number
  /** The sums of the groups' terms and applied indexes. */
  readonly termSum: number
  readonly indexSum: number
  /** When the node last committed a write after winning an election. */
  readonly ledAtMs: number
}

export interface GroupNodes {
  readonly all: readonly NodeProcess[]
  /** Waits until each group has a leader and all nodes agree, and returns their states. */
  settle(): Promise<NodeState[]>
  /** Waits likewise, and returns the leader of the only group. */
  findLeader(): Promise<NodeProcess>
  /** Starts a node again whose process was killed. */
  restart(node: NodeProcess): Promise<void>
}

export function readStates(nodes: readonly NodeProcess[]): Promise<NodeState[]> {
  return Promise.all(nodes.map((node) => node.ask<NodeState>('readState')))
}

export async function startGroupNodes(setup: Setup, groupCount: number): Promise<GroupNodes> {
  const members = await findAddresses()
  const module = new URL('group-process.ts', import.meta.url)
  const running = new Set<NodeProcess>()
  setup.stack.defer(async () => {
    await Promise.all([...running].map((node) => node.stop()))
  })

  async function start(name: string): Promise<NodeProcess> {
    const options = JSON.stringify({ name, members, dir: join(setup.dir, name) })
    const node = await startProcess(module, [options, String(groupCount)])
    running.add(node)
    return node
  }
  async function readSettled(): Promise<NodeState[] | undefined> {
    const states = await readStates(all)
    const { termSum, indexSum } = states[0]!
    const agree = states.every((one) => one.termSum === termSum && one.indexSum === indexSum)
    const ledCount = states.reduce((sum, one) => sum + one.ledCount, 0)
    return agree && ledCount === groupCount ? states : undefined
  }

  const all = await Promise.all(names.map(start))
  const settle = () => until(readSettled, { what: 'the nodes agree', intervalMs: 20 })
  return {
    all,
    settle,
    findLeader: async () => all[(await settle()).findIndex(({ ledCount }) => ledCount > 0)]!,
    async restart(node) {
      const at = all.indexOf(node)
      running.delete(node)
      all[at] = await start(names[at]!)
    },
  }
}
