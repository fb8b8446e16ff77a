/** Control planes in the test process, on any kind of journal, and state to store in them. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { RunningApp } from '@settee/boot'
import { freePort } from '@settee/databases/free-port'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { createApp, producer, topic } from '../../src/index.ts'

const orders = topic<string>('orders')
export const urlOf = ({ listeners }: RunningApp) =>
  listeners.find(({ name }) => name === 'http')!.address
const clientFlags = (node: RunningApp) => [
  `--url=${urlOf(node)}`,
  '--log.level=error',
  '--observe.traces=false',
]

export async function createRaftUrl(names: string): Promise<string> {
  const entries: string[] = []
  for (const name of names) entries.push(`${name}=127.0.0.1:${await freePort()}`)
  return `raft://${entries.join(',')}`
}

export class TestNodes extends AsyncDisposableStack {
  readonly #dir = createTemporaryFolder(this)
  readonly at = (name: string): string => join(this.#dir, name)

  /** The last letter of the folder is the node's name. */
  start(folder: string, journal: string, ...flags: string[]): Promise<RunningApp> {
    const argv = [
      '--observe.traces=false',
      '--mq.min-free=0',
      `--cluster.name=${folder.at(-1)}`,
      `--data=${this.at(folder)}`,
      `--journal=${journal}`,
      ...flags,
    ]
    return startControlPlane(this, createControlPlane(), { argv })
  }

  startAll(prefix: string, journal: string, ...flags: string[]): Promise<RunningApp[]> {
    return Promise.all(['a', 'b', 'c'].map((name) => this.start(prefix + name, journal, ...flags)))
  }
}

export const findLeader = (nodes: readonly RunningApp[]) =>
  until(() =>
    nodes.find(
      ({ context: { journal, modules } }) =>
        journal.isCurrent() && modules.every(({ leaderProxy }) => !leaderProxy),
    ),
  )

export function ask(node: RunningApp, path: string, change?: object): Promise<string> {
  const body = JSON.stringify({ ...change, by: 'ada' })
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
  return until(async () => {
    const response = await fetch(`${urlOf(node)}/api/v1${path}`, change && post).catch(
      (error: Error) => {
        // A leader that is stepping down closes its port for a moment.
        if ((error.cause as NodeJS.ErrnoException).code !== 'ECONNREFUSED') throw error
      },
    )
    if (response === undefined) return undefined
    const text = await response.text()
    return response.status === 503 ? undefined : text
  })
}

/** Stores `word` in the journal and in the queue. */
export async function store(node: RunningApp, word: string): Promise<void> {
  await ask(node, `/config/documents/${word}/publish`, { group: 'g', content: `kept ${word}` })
  const app = await createApp({ name: 'shop' }).start({ argv: clientFlags(node) })
  await producer(app.context)
    .send(orders, word)
    .finally(() => app.stop())
}

export async function assertStored(node: RunningApp, ...words: string[]): Promise<void> {
  for (const word of words) {
    assert.match(await ask(node, `/config/documents/${word}?group=g`), new RegExp(`kept ${word}`))
    await until(async () => (await ask(node, '/mq/topics/orders/messages')).includes(word))
  }
}
