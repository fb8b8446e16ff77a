/** Tests the features that a process provides to a small module. */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Validator } from '@seriousme/openapi-schema-validator'
import { createManualClock, defineContract, method, type ConfigSchema } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import * as v from 'valibot'
import type { Change, Incident, Overview, TimelineEntry } from './api.ts'
import { createApp } from './app.ts'
import type { App, RunningApp } from './app-types.ts'
import { http } from './http-module.ts'
import { ask, follow } from '../test/support/http-client.ts'
import { defineModule } from './module.ts'

const counterApi = defineContract('test.Counter', {
  count: method({
    http: 'GET /counts/:name',
    summary: 'One counter.',
    request: v.object({ name: v.string(), scale: v.optional(v.number(), 1) }),
    response: v.object({ name: v.string(), value: v.number() }),
  }),
  add: method({
    http: 'POST /counts/:name',
    summary: 'Adds to a counter.',
    request: v.object({ name: v.string(), amount: v.pipe(v.number(), v.integer()) }),
    response: v.object({ name: v.string(), value: v.number() }),
  }),
})

const counter = defineModule({
  name: 'counter',
  summary: 'Counts.',
  settings: { step: { type: 'integer', default: 1, summary: 'The amount of each addition.' } },
  api: counterApi,
  create(ctx, { step }) {
    let sum = 0
    const replica = ctx.replicate<number, number>({
      encode: (amount, writer) => writer.u32(amount),
      decode: (reader) => reader.u32(),
      apply: (amount) => (sum += amount),
      snapshot: () => Buffer.from(String(sum)),
      restore: (bytes) => void (sum = Number(Buffer.from(bytes).toString())),
    })
    return {
      get version() {
        return replica.stats().appliedIndex
      },
      incidents: () =>
        sum < 100
          ? []
          : [
              {
                id: 'sum',
                kind: 'tooMuch',
                message: 'reset it',
                values: { sum },
                since: 0,
                page: '/',
              },
            ],
      timeline: (key) =>
        key === 'a'
          ? [1, 2].map((at) => ({
              at,
              kind: 'made',
              message: 'made',
              subject: 'a',
              why: '',
              values: {},
              page: '',
            }))
          : [],
      handlers: {
        count: ({ name, scale }) => ({ name, value: sum * scale }),
        async add({ name, amount }, { describe: describeTimeline }) {
          const before = String(sum)
          const value = await replica.proposeAsync(amount * step)
          describeTimeline({
            before,
            after: String(value),
            undo: { method: 'add', request: { name, amount: 0 } },
          })
          return { name, value }
        },
      },
    }
  },
})

const createTestApp = (): App =>
  createApp({ name: 'test' })
    .use(counter)
    .use(http({ port: 0 }))
const urlOf = (app: RunningApp): string =>
  app.listeners.find(({ name }) => name === 'http')!.address

const headers = { 'content-type': 'application/json' }
const post = (url: string, path: string, body: object) =>
  ask(url, path, { method: 'POST', headers, body: JSON.stringify(body) })

describe('a module', () => {
  let folder: string
  let app: RunningApp
  let url: string
  const open = async (): Promise<void> => {
    const argv = ['--data', folder, '--counter.step', '10']
    app = await createTestApp().start({ argv })
    url = urlOf(app)
  }
  before(async () => {
    folder = createTemporaryFolder(untilExit)
    await open()
  })
  after(async () => {
    await app.stop()
  })

  test('has an address, events, settings, state and a change log', async () => {
    const stream = await follow(url, '/counter/counts/a?scale=2')
    await stream.until<{ value: number }>('/counter/counts/a?scale=2', ({ value }) => value === 0)
    const answer = await post(url, '/api/v1/counter/counts/a', {
      amount: 5,
      by: 'ada',
      why: 'test',
    })
    assert.deepEqual(answer.json(), { name: 'a', value: 50 })
    await stream.until<{ value: number }>('/counter/counts/a?scale=2', ({ value }) => value === 100)
    stream.close()
    const [change] = (await ask(url, '/api/v1/system/changes')).json<Change[]>()
    assert.deepEqual(
      { ...change, at: 0 },
      {
        id: 1,
        at: 0,
        by: 'ada',
        why: 'test',
        module: 'counter',
        method: 'add',
        request: { name: 'a', amount: 5 },
        message: 'Adds to a counter.',
        before: '0',
        after: '50',
        outcome: 'done',
        refusal: '',
        undo: { method: 'add', request: { name: 'a', amount: 0 } },
      },
    )
  })

  test('keeps its state over a restart', async () => {
    await app.stop()
    await open()
    const answer = await ask(url, '/api/v1/counter/counts/a')
    assert.deepEqual(answer.json(), { name: 'a', value: 50 })
    assert.equal((await ask(url, '/api/v1/system/changes')).json<Change[]>().length, 1)
  })

  test('gets only requests that fit its schema and name an operator', async () => {
    for (const [body, problem] of [
      [{ amount: 'x', by: 'ada' }, /request\.amount: /],
      [{ amount: 5 }, /by must/],
      [{ amount: 5, by: ' ' }, /must name the operator/],
      [[], /must be a JSON object/],
    ] as const) {
      const answer = await post(url, '/api/v1/counter/counts/a', body)
      assert.equal(answer.status, 400)
      assert.match(answer.text, problem)
    }
    assert.equal((await ask(url, '/api/v1/counter/counts/a?scale=x')).status, 400)
  })

  test('reports incidents, and the timeline of a name', async () => {
    assert.deepEqual((await ask(url, '/api/v1/system/incidents')).json(), [])
    await post(url, '/api/v1/counter/counts/a', { amount: 5, by: 'ada' })
    const [incident] = (await ask(url, '/api/v1/system/incidents')).json<Incident[]>()
    assert.equal(incident!.module, 'counter')
    assert.equal((await ask(url, '/api/v1/system/overview')).json<Overview>().incidentCount, 1)
    const timeline = (await ask(url, '/api/v1/system/find?key=a')).json<TimelineEntry[]>()
    assert.deepEqual(
      timeline.map(({ subject, message, count }) => [subject, message, count]),
      [
        ['a', 'made', 2],
        ['ada', 'Adds to a counter.', 1],
        ['ada', 'Adds to a counter.', 1],
      ],
    )
  })

  test('is described by a valid OpenAPI document', async () => {
    const document = (await ask(url, '/api/v1/openapi.json')).json<Record<string, unknown>>()
    const result = await new Validator().validate(document)
    assert.deepEqual(result.errors ?? [], [])
    assert.ok(Object.hasOwn(document['paths'] as object, '/api/v1/counter/counts/{name}'))
  })
})

describe('a process', () => {
  test('refuses a mistyped key in any options object', async (t) => {
    const folder = createTemporaryFolder(t)
    const file = join(folder, 'settee.json')
    await writeFile(file, '{"counter": {"stop": 1}}')
    const unknown = { code: 'SETTEE_CONFIG_UNKNOWN_KEY' }
    await assert.rejects(createTestApp().start({ argv: ['--counter.stop', '1'] }), unknown)
    await assert.rejects(createTestApp().start({ env: { SETTEE_COUNTER_STOP: '1' } }), unknown)
    await assert.rejects(createTestApp().start({ argv: ['--config', file] }), {
      ...unknown,
      message: /unknown option counter\.stop in .*settee\.json:1:14; did you mean counter\.step\?/,
    })
    const inCode: readonly [use: () => unknown, message: string][] = [
      [
        () => createApp({ nmae: 'shop' } as never),
        'createApp() has no option "nmae"; did you mean name?',
      ],
      [() => http({ prot: 80 } as never), 'http() has no option "prot"; did you mean port?'],
      [
        () => defineModule({ ...counter, setings: {} } as never),
        'defineModule() has no option "setings"; did you mean settings?',
      ],
    ]
    for (const [use, message] of inCode) {
      assert.throws(use, { code: 'SETTEE_BOOT_BAD_OPTION', message })
    }
    await assert.rejects(createTestApp().start({ arvg: [] } as {}), {
      message: 'start() has no option "arvg"; did you mean argv?',
    })
  })

  test('opens modules when all have started, and closes them before any stops', async () => {
    const events: string[] = []
    const instance = (name: string) => {
      const note = (event: string) => async () => void events.push(`${event} ${name}`)
      const life = {
        start: note('start'),
        open: note('open'),
        close: note('close'),
        stop: note('stop'),
      }
      return defineModule({ name, summary: '', create: () => life })
    }
    const running = await createApp({ name: 'test' }).use(instance('a')).use(instance('b')).start()
    events.push('ready')
    await running.stop()
    const upwards = ['start a', 'start b', 'open a', 'open b', 'ready']
    assert.deepEqual(events, [...upwards, 'close b', 'close a', 'stop b', 'stop a'])
  })

  test('closes all modules as soon as a stop begins, and keeps their clients until all have closed', async () => {
    const events: string[] = []
    const drained = Promise.withResolvers<void>()
    const instance = (name: string) => {
      const close = async () => {
        events.push(`close ${name}`)
        await drained.promise
        events.push(`closed ${name}`)
      }
      return defineModule({ name, summary: '', create: () => ({ close }) })
    }
    const running = await createApp({ name: 'test' }).use(instance('a')).use(instance('b')).start()
    const useClient = (name: string) => {
      const stop = async () => void events.push(`stop ${name}`)
      running.context.share(Symbol(name), () => ({ value: {}, instance: { stop } }))
    }
    useClient('early')
    const stopped = running.stop()
    assert.deepEqual(events.splice(0), ['close b', 'close a'])
    await new Promise(setImmediate)
    useClient('late')
    drained.resolve()
    await stopped
    assert.deepEqual(events, ['closed b', 'closed a', 'stop late', 'stop early'])
  })

  test('refuses a module or a state machine that comes after the start', async () => {
    const late = defineModule({ name: 'late', summary: '', create: () => ({}) })
    const app = createApp({ name: 'test' })
    const refusal = { code: 'SETTEE_BOOT_BAD_MODULE', message: /"late" would never run/ }
    await assert.rejects(app.start({ argv: ['--unknown'] }))
    const starting = app.start()
    assert.throws(() => app.use(late), refusal)
    const running = await starting
    assert.throws(() => app.use(late), refusal)
    assert.throws(() => running.context.replicate({} as never), /call it in create/)
    await running.stop()
    assert.ok(app.use(late).modules.includes(late))
  })

  test('starts and opens a shared value that is first used after the start', async () => {
    const events: string[] = []
    const note = (event: string) => async () => void events.push(event)
    const instance = {
      start: note('start'),
      open: note('open'),
      close: note('close'),
      stop: note('stop'),
    }
    const running = await createApp({ name: 'test' }).start()
    running.context.share(Symbol('late'), () => ({ value: {}, instance }))
    await new Promise(setImmediate)
    await running.stop()
    assert.deepEqual(events, ['start', 'open', 'close', 'stop'])
  })

  test('stops all other modules when one fails to stop', async (t) => {
    const warnings = t.mock.method(process, 'emitWarning', () => {})
    const events: string[] = []
    const sound = defineModule({
      name: 'sound',
      summary: '',
      create: () => ({
        close: async () => void events.push('close'),
        stop: async () => void events.push('stop'),
      }),
    })
    const broken = defineModule({
      name: 'broken',
      summary: '',
      create: () => ({
        close: () => Promise.reject(new Error('cannot close')),
        stop: () => Promise.reject(new Error('cannot stop')),
      }),
    })
    const running = await createApp({ name: 'test' }).use(sound).use(broken).start()
    await running.stop()
    assert.deepEqual(events, ['close', 'stop'])
    assert.match(String(warnings.mock.calls[0]?.arguments[0]), /broken.*cannot close/)
  })

  test('stops a shared value that is first used during the start', async () => {
    const key = Symbol('late')
    const events: string[] = []
    const user = defineModule({
      name: 'user',
      summary: '',
      create: (ctx) => ({
        async start() {
          const instance = { stop: async () => void events.push('stop') }
          ctx.share(key, () => ({ value: {}, instance }))
        },
      }),
    })
    const running = await createApp({ name: 'test' }).use(user).start()
    await running.stop()
    assert.deepEqual(events, ['stop'])
  })

  test('leaves nothing open, at whichever point its start fails', async () => {
    const events: string[] = []
    const maker = defineModule({
      name: 'maker',
      summary: '',
      create: () => ({ stop: async () => void events.push('stop') }),
    })
    const failure = new Error('no')
    const refuse = (): never => {
      throw failure
    }
    const atCreate = defineModule({ name: 'broken', summary: '', create: refuse })
    const atStart = defineModule({
      name: 'broken',
      summary: '',
      create: () => ({ start: async () => refuse() }),
    })
    const dataDir = '/dev/null/data'
    for (const app of [
      createApp({ name: 'test' }).use(maker).use(atCreate),
      createApp({ name: 'test' }).use(maker).use(atStart),
      createApp({ name: 'test' }).use(atStart).use(maker),
      createApp({ name: 'test', dataDir }).use(maker),
    ]) {
      await assert.rejects(app.start())
      assert.deepEqual(events.splice(0), ['stop'])
    }
  })

  test('does not start if the journal has state of a module that is missing', async (t) => {
    const folder = createTemporaryFolder(t)
    const argv = ['--data', folder]
    const app = await createTestApp().start({ argv })
    await post(urlOf(app), '/api/v1/counter/counts/a', { amount: 5, by: 'ada' })
    await app.stop()
    await assert.rejects(createApp({ name: 'test' }).start({ argv }), {
      code: 'SETTEE_BOOT_FORGOTTEN_STATE',
      message: /state of counter/,
    })
  })

  test('refuses two modules of one name, and handlers that are missing', async () => {
    const other = defineModule({ name: 'counter', summary: '', create: () => ({}) })
    assert.throws(() => createTestApp().use(other), { code: 'SETTEE_BOOT_BAD_MODULE' })
    const settings = {} satisfies ConfigSchema
    const empty = { ...counter, settings, create: () => ({}) }
    await assert.rejects(createApp({ name: 'test' }).use(empty).start(), {
      message: 'the module "counter" has no handler for count',
    })
  })

  test('refuses a module that reports its failure through a hook that nothing calls', async () => {
    const bank = defineModule({
      name: 'bank',
      summary: '',
      create: () => ({ trouble: () => 'down' }),
    })
    await assert.rejects(createApp({ name: 'test' }).use(bank).start(), {
      code: 'SETTEE_BOOT_BAD_MODULE',
      message: /rename it to notReadyReason/,
    })
  })
})

test('a module whose timeline fails gets an entry, and the events of the others still appear', async (t) => {
  const line = { at: 1, kind: 'sold', message: 'sold', subject: '', why: '', values: {}, page: '' }
  const reporter = (name: string, timeline: () => (typeof line)[]) =>
    defineModule({ name, summary: 'Tells.', create: () => ({ timeline }) })
  const running = await createApp({ name: 'shop' })
    .use(reporter('traces', () => assert.fail('too busy')))
    .use(reporter('sales', () => [line]))
    .use(http({ port: 0 }))
    .start()
  t.after(() => running.stop())
  const answer = await ask(running.listeners[0]!.address, '/api/v1/system/find?key=a')
  assert.deepEqual(
    answer.json<TimelineEntry[]>().map(({ message, why }) => [message, why]),
    [
      ['sold', ''],
      ['the events of module "traces" could not be read', 'too busy'],
    ],
  )
})

test('a module whose incidents cannot be read is an incident itself, until it recovers', async (t) => {
  const incident = { id: 'a', kind: 'a', message: 'pay', values: {}, since: 1, page: '/' }
  const clock = createManualClock(1000)
  const broken = { incidents: (): (typeof incident)[] => assert.fail('a defect') }
  const app = await createApp({ name: 'shop' })
    .use(defineModule({ name: 'stock', summary: '', create: () => broken }))
    .use(
      defineModule({ name: 'sales', summary: '', create: () => ({ incidents: () => [incident] }) }),
    )
    .use(http({ port: 0 }))
    .start({ clock })
  t.after(() => app.stop())
  const read = async () => (await ask(urlOf(app), '/api/v1/system/incidents')).json<object[]>()
  // Applications find the ports of the control plane here.
  assert.equal((await ask(urlOf(app), '/api/v1/system/overview')).status, 200)
  clock.advance(500)
  const unreadable = { module: 'stock', since: 1000, values: { problem: 'a defect' } }
  assert.partialDeepStrictEqual(await read(), [incident, unreadable])
  broken.incidents = () => []
  assert.equal((await read()).length, 1)
})
