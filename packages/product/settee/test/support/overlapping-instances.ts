/** Starts instances of overlapping-shop.ts on one database, each in an empty folder. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startNode, type TestProcess } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import type { Action } from './overlapping-shop.ts'

type Values = Readonly<Record<string, string>>

export const writes = ['message', 'job', 'workflow', 'transaction'] as const

export class Instance {
  readonly process: TestProcess
  url = ''
  readonly #answers: ((answer: string) => void)[] = []

  constructor(started: TestProcess) {
    this.process = started
    started.child.on('message', (one) => Array.isArray(one) && this.#answers[one[0]]!(one[1]))
  }

  async started(): Promise<this> {
    this.url = /started (\S+)/.exec(await this.process.waitFor(/started \S+\n/))![1]!
    return this
  }

  /** Resolves with `ok`, `retry CODE` or `CODE`. */
  call(action: Action, id = ''): Promise<string> {
    return new Promise((resolve) =>
      this.process.child.send([this.#answers.push(resolve) - 1, action, id]),
    )
  }

  async isReady(): Promise<boolean> {
    return (await this.call('ready')) === 'ok'
  }
}

export class Deployment {
  readonly instances: Instance[] = []
  readonly #t: TestContext
  readonly #url: string
  readonly #settings: Values

  constructor(t: TestContext, url: string, settings: Values = {}) {
    this.#t = t
    this.#url = url
    this.#settings = { 'http.port': '0', instances: 'takeover', ...settings }
  }

  launch(variables: Values = {}, settings: Values = {}): Instance {
    const cwd = createTemporaryFolder(this.#t)
    const flags = Object.entries({ ...this.#settings, ...settings }).map(
      ([key, text]) => `--embedded.${key}=${text}`,
    )
    const env = { ...process.env, SETTEE_EMBEDDED: this.#url, ...variables }
    const args = [new URL('overlapping-shop.ts', import.meta.url), ...flags]
    const child = startNode(this.#t, args, { cwd, env, stdio: ['ignore', 'pipe', 'pipe', 'ipc'] })
    this.instances.push(new Instance(child))
    return this.instances.at(-1)!
  }

  get lines(): string[] {
    return this.instances.flatMap((one) => one.process.stdout.split('\n'))
  }

  async until(check: () => unknown): Promise<void> {
    const explain = () => this.instances.map((one) => one.process.output).join('\n----\n')
    await until(check, { intervalMs: 50, explain })
  }

  /** Waits for the lines, and checks that no work has been done twice. */
  async expect(...expected: string[]): Promise<void> {
    await this.until(() => new Set(expected).isSubsetOf(new Set(this.lines)))
    const done = this.lines.filter((line) => line.startsWith('did '))
    assert.deepEqual(done, [...new Set(done)])
  }

  async checkWorks(instance: Instance, id: string): Promise<void> {
    await this.until(() => instance.isReady())
    for (const action of [...writes, 'result'] as const)
      assert.equal(await instance.call(action, id), 'ok', action)
    await this.expect(`did message ${id}`, `did job ${id}`, `did message paid-${id}`)
  }

  async checkDisplaced(instance: Instance): Promise<void> {
    await this.until(async () => !(await instance.isReady()))
    const startMs = performance.now()
    for (const action of [...writes, 'result'] as const)
      assert.match(await instance.call(action, 'refused'), /^retry /, action)
    assert.ok(performance.now() - startMs < 8000, 'no call waits for its timeout of 10 s')
  }
}

/** A deployment during running work, then a failed one, and then the successor stops. */
export async function checkTakeover(t: TestContext, url: string): Promise<void> {
  const deployment = new Deployment(t, url)
  const first = await deployment.launch({ HOLDS: 'yes' }).started()
  const calls = writes.map((action) => first.call(action, 'held'))
  await deployment.expect(
    ...['message', 'job', 'charge', 'transaction'].map((kind) => `began ${kind} held`),
  )
  const second = deployment.launch()
  await first.process.waitFor(/hands over/, 'stderr')
  assert.equal(await first.call('message', 'meanwhile'), 'ok')
  await first.call('release')
  assert.deepEqual(await Promise.all(calls), ['ok', 'ok', 'ok', 'ok'])
  await second.started()
  await deployment.checkDisplaced(first)
  await deployment.expect('did ship held', 'did message meanwhile', 'did message paid-held')
  assert.match(second.process.stdout, /did ship held/)
  assert.doesNotMatch(second.process.stdout, /began (message|job|charge) held/)
  await deployment.checkWorks(second, 'second')
  const refusal = await fetch(`${first.url}/api/v1/system/incidents`)
  assert.equal(refusal.status, 503)
  assert.match(await refusal.text(), /use the one that is ready/)
  // The console must not advise a second node.
  assert.equal((await (await fetch(`${second.url}/api/v1/cluster/nodes`)).json()).isSingle, true)

  await second.process.kill('SIGTERM')
  await deployment.checkWorks(first, 'back')
  const { stderr } = await deployment.launch({ FAILS: 'yes' }).process.ended
  assert.match(stderr, /this version is broken/)
  await deployment.checkWorks(first, 'again')

  const listTicks = () =>
    deployment.lines.flatMap((line) => /^tick (\d+)/.exec(line)?.[1] ?? []).map(Number)
  const endSeconds = Date.now() / 1000
  await deployment.until(() => listTicks().some((seconds) => seconds > endSeconds))
  const ticks = listTicks().toSorted((a, b) => a - b)
  assert.deepEqual(
    ticks,
    ticks.map((_, i) => ticks[0]! + i),
    'each second fires once',
  )
  assert.deepEqual(
    deployment.lines.filter((line) => line.endsWith('refused')),
    [],
  )
}
