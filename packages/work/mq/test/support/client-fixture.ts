/**
 * A fixture with a queue, a coordinator, a registry and applications on real sockets, with a manual
 * clock.
 */
import type { TestContext } from 'node:test'
import { createApp, defineModule, http, type Module, type RunningApp } from '@settee/boot'
import { createManualClock, messageOf, type Logger } from '@settee/kit'
import { registry } from '@settee/registry/module'
import { until as poll } from '@settee/test-support/until'
import { tx } from '@settee/tx/internal/module'
import { producer, queueSettings } from '../../src/index.ts'
import { brokerOf, mq } from '../../src/module.ts'

const anyPorts = ['--tx.port=0', '--registry.port=0', '--registry.warm-up=0']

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
  async function until(holds: () => unknown): Promise<void> {
    let turn = 0
    const onPoll = (): void => {
      if (++turn > 100_000) throw new Error(`never true: ${String(holds)}\n${lines.join('\n')}`)
      if (turn % 20 === 0) clock.advance(100)
    }
    await poll(holds, { intervalMs: 0, onPoll })
  }
  /** Advances the clock until `work` has settled. */
  async function during<Result>(work: Promise<Result>): Promise<Result> {
    let isOver = false
    void Promise.allSettled([work]).then(() => (isOver = true))
    await until(() => isOver)
    return work
  }
  async function launch(name: string, modules: readonly Module[], argv: readonly string[]) {
    const app = createApp({ name }).use(
      defineModule({ name: 'log', summary: '', create: () => ({ log }) }),
    )
    for (const module of modules) app.use(module)
    started.unshift(await app.start({ argv, clock }))
    return started[0]!
  }
  context.after(async () => {
    for (const one of started) await during(one.stop())
  })

  const plane = await launch(
    'settee',
    [registry, tx, mq, http({ port: 0 })],
    [...anyPorts, ...flags],
  )
  const addressOf = (listenerName: string): string =>
    plane.listeners.find(({ name }) => name === listenerName)!.address
  const start = (name: string, ...modules: readonly Module[]): Promise<RunningApp> =>
    launch(name, [queueSettings, ...modules], ['--url', addressOf('http'), ...flags])
  const { context: ctx } = await start('shop')
  const { send, recall } = producer(ctx)
  const pass = (ms: number): Promise<void> => {
    const end = clock.now() + ms
    return until(() => clock.now() >= end)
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
