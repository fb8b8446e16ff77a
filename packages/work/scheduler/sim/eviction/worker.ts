/**
 * A worker that checks each history that it gets, adds an entry and waits again. Some workflows
 * start a child, signal a neighbour twice with one id, or continue as new. Half of the orders fail.
 */
import { hash53 } from '@settee/kit/internal'
import { never } from '../../src/protocol/durable.ts'
import {
  decodeReply,
  type Effect,
  type WorkflowCheckpoint,
} from '../../src/histories/protocol/history.ts'
import type { Outcome, Start } from '../../src/protocol/worker-api.ts'
import type { History } from './checker.ts'
import type { Cluster } from './cluster.ts'
import { entryOf, jobs, payloadOf, signalOf } from './contents.ts'
import type { World } from './world.ts'

const handlers = Object.values(jobs).map((name) => ({
  name,
  concurrency: 4,
  options: name === jobs.order ? '{"maxAttempts":2,"backoff":{"minMs":2500}}' : '{}',
  payload: '',
}))
const profile = { app: 'bank', zone: '', labels: [], ageMs: 0, concurrency: 8, handlers }

export class Worker {
  readonly #world: World
  readonly #cluster: Cluster
  /** The attempts of an earlier leader are forgotten, so the new one sends them again. */
  #running = new Set<number>()

  constructor(world: World, cluster: Cluster) {
    this.#world = world
    this.#cluster = cluster
  }

  async work(): Promise<void> {
    const cluster = this.#cluster
    for (let { leader } = cluster; ; await this.#world.pause(10)) {
      if (leader !== cluster.leader) [leader, this.#running] = [cluster.leader, new Set()]
      const running = this.#running
      const held = { running: [], ending: [...running], isDraining: false }
      const answer = await cluster.ask((one) => one.workerApiOf('ann').poll(held))
      if (answer?.value.isUnknown) await cluster.ask((one) => one.workerApiOf('ann').join(profile))
      const { starts = [], stops = [] } = answer?.value ?? {}
      for (const start of starts) this.#world.spawn(this.#attempt(start, running))
      for (const { token } of stops) this.#world.spawn(this.#report(token, running))
    }
  }

  async #attempt(start: Start, running: Set<number>): Promise<void> {
    const { checker } = this.#cluster
    const { key, payload, token } = start
    const stored = start.history ?? start.sagaHistory
    if (start.job === jobs.order) {
      const kind = this.#world.chance.pick([
        'succeeded',
        'succeeded',
        'failed',
        'hopeless',
      ] as const)
      await this.#report(token, running, undefined, { kind, text: key })
      return
    }
    this.#world.check(payload === payloadOf(key), 'a payload is unchanged', key)
    if (stored === undefined) {
      await this.#report(token, running)
      return
    }
    const history = { generation: 0, ...stored, key, payload }
    checker.checkContents(history)
    const place = `${key} ${history.generation}`
    const hasEntries = stored.entries.length >= (checker.facts.entryCounts.get(place) ?? 0)
    this.#world.check(hasEntries, 'no acknowledged entry is lost', key)
    this.#world.trace.add(key, `runs with ${stored.entries.length} entries`)
    const checkpoint = this.#decide(history)
    if (await this.#report(token, running, checkpoint))
      checker.facts.entryCounts.set(place, checkpoint.from + checkpoint.entries.length)
  }

  /** Returns whether the outcome is durable. */
  async #report(
    token: number,
    running: Set<number>,
    checkpoint?: WorkflowCheckpoint,
    outcome?: Pick<Outcome, 'kind' | 'text'>,
  ) {
    const outcomes = [
      { token, kind: 'succeeded', text: '', traceId: '', checkpoint, ...outcome } as const,
    ]
    let answer: { value: readonly number[] } | undefined
    running.add(token)
    while (answer === undefined) {
      await this.#world.pause(200)
      if (running !== this.#running) return false
      const { leader } = this.#cluster
      if (!leader.scheduler.roster.members.get('ann')?.profile) return false
      answer = await this.#cluster.ask((one) =>
        one.workerApiOf('ann').report({ notes: [], outcomes }),
      )
    }
    running.delete(token)
    return !answer.value.includes(token)
  }

  #decide({ key, generation, entries, signals }: History): WorkflowCheckpoint {
    const from = entries.length
    const replies = signals.flatMap(({ text }) => decodeReply(text) ?? [])
    for (const { tag, kind } of replies)
      if (tag === 'first' && kind === 'done') this.#cluster.checker.addSignal(neighbourOf(key), key)
    const base = { from, seen: signals.length, problemJson: '' }
    const planned = [0, 1].map((index) => (generation === 0 ? planEffects(key, index) : []))
    if (from < 2 + (hash53(key) % 4)) {
      const wakeAt = this.#cluster.process.clock.now() + this.#world.chance.integer(500, 4500)
      const effects = planned[from]?.length ? { effects: planned[from] } : {}
      return { ...base, entries: [entryOf(key, generation, from)], wakeAt, ...effects }
    }
    if (replies.length < planned.flat().length) return { ...base, entries: [], wakeAt: never }
    if (generation > 0 || !/^w\d*[036]$/.test(key)) return { ...base, entries: [], wakeAt: 0 }
    const unread = signals.flatMap(({ text }, index) => (decodeReply(text) ? [] : index))
    const effect = {
      kind: 'continue',
      job: jobs.workflow,
      payload: payloadOf(key),
      unread,
    } as const
    return { ...base, entries: [entryOf(key, 0, from)], wakeAt: 0, effects: [effect] }
  }
}

function neighbourOf(key: string): string {
  return `w${Number(key.slice(1)) - 1}`
}

/** Returns the effects that are stored with the entry at this index. Each gets a reply. */
function planEffects(key: string, index: number): Effect[] {
  const job = jobs.workflow
  if (!/^w\d+$/.test(key)) return []
  if (index === 0 && hash53(key) % 2 === 0) {
    const child = { job, id: `${key}c`, payload: payloadOf(`${key}c`), trace: '' }
    return [{ kind: 'start', tag: 'child', ...child, isDetached: false }]
  }
  const id = neighbourOf(key)
  const signal = { job, id, signalId: key, text: signalOf(id, key), isAction: false }
  return index === 0 ? [] : ['first', 'second'].map((tag) => ({ kind: 'signal', tag, ...signal }))
}
