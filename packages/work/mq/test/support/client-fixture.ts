/**
 * A fixture with a queue, a coordinator, a registry and applications on real sockets, with a manual
 * clock.
 */
import type { TestContext } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { createApp, defineModule, http, type Module, type RunningApp } from '@settee/boot'
import { createManualClock, messageOf, type Logger } from '@settee/kit'
import { registry } from '@settee/registry/module'
import { startControlPlane } from '@settee/test-support/control-plane'
import { untilWith } from '@settee/test-support/until'
import { tx } from '@settee/tx/internal/module'
import { producer, queueSettings } from '../../src/index.ts'
import { brokerOf, mq } from '../../src/module.ts'
import { createQueueStore, watchDatabase } from './queue-store.ts'

export async function startQueueFixture(context: TestContext, flags: readonly string[] = []) {
  const clock = createManualClock(Date.UTC(2026, 0))
  const lines: string[] = []
  const logLine = (entry: unknown): void => void lines.push(messageOf(entry))
  const log: Logger = {
    debug: logLine,
    info: logLine,
    warn: logLine,
    error: logLine,
    component: () => log,
  }
  const started: RunningApp[] = []

  /** Polls on every turn of the event loop, and advances the clock by 100 ms every 20 turns. */
  const until = untilWith({
    intervalMs: 0,
    async onPoll(turn) {
      while (isWaitingForDatabase()) await delay(1)
      if (turn > 100_000) throw new Error(`not within 500 s of the clock:\n${lines.join('\n')}`)
      if (turn % 20 === 0) clock.advance(100)
    },
  })
  /** Advances the clock until `work` has settled. */
  async function during<Result>(work: Promise<Result>): Promise<Result> {
    let isOver = false
    void Promise.allSettled([work]).then(() => (isOver = true))
    await until(() => isOver)
    return work
  }
  const logging = defineModule({ name: 'log', summary: '', create: () => ({ log }) })
  // Stopping needs the clock to advance.
  context.after(async () => {
    for (const one of started) await during(one.stop())
  })

  const store = createQueueStore()
  const modules = [logging, ...store.modules, registry, tx, mq, http({ port: 0 })]
  const plane = await startControlPlane(context, modules, {
    argv: ['--registry.warm-up=0', ...store.flags, ...flags],
    clock,
  })
  const isWaitingForDatabase = watchDatabase(plane)
  started.unshift(plane)
  const { addressOf } = plane
  async function start(name: string, ...own: readonly Module[]): Promise<RunningApp> {
    const app = createApp({ name }).use([logging, queueSettings, ...own])
    started.unshift(await app.start({ argv: ['--url', plane.url, ...flags], clock }))
    return started[0]!
  }
  const { context: ctx } = await start('shop')
  const { send, recall } = producer(ctx)
  const pass = async (ms: number): Promise<void> => {
    const end = clock.now() + ms
    await until(() => clock.now() >= end)
  }
  const broker = brokerOf(plane.context)
  return {
    clock,
    log,
    lines,
    plane,
    broker,
    ctx,
    send,
    recall,
    addressOf,
    start,
    until,
    during,
    pass,
  }
}
