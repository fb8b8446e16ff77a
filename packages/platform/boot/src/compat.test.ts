/** Modules and an application that use only the names of release 6ed8e4b. */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { connect } from 'node:net'
import { after, test } from 'node:test'
import { defineContract, method, silentMeter, systemClock, type Meter } from '@settee/kit'
import * as v from 'valibot'
import type { Change, Need, Overview, StoryEntry, StoryLine } from './api.ts'
import {
  applicationHouse,
  createApp,
  defineModule,
  defineSettings,
  doorsOf,
  http,
  lazyHandlers,
  needsOf,
  openGate,
  type ApiCall,
  type House,
  type Part,
} from './index.ts'
import { ask } from './testing.ts'

const mailApi = defineContract('test.Mail', {
  flush: method({
    http: 'POST /flush',
    summary: 'Flush.',
    request: v.object({}),
    response: v.null(),
  }),
})
const door = { address: '127.0.0.1:25', protocol: 'SMTP', connectionCount: 0 }
const need = {
  id: 'jam',
  kind: 'jam',
  sentence: 'paper is jammed',
  values: {},
  since: 1,
  page: '/',
}
const line = { at: 1, kind: 'sent', sentence: 'sent', subject: 'a', why: '', values: {}, page: '' }

class Mailer implements Part<typeof mailApi.methods> {
  #isJammed = false
  readonly handlers = {
    flush: (_request: object, { describe }: ApiCall): null => {
      this.#isJammed = false
      describe({ sentence: 'flushed the mail' })
      return null
    },
  }

  get doors(): readonly (typeof door)[] {
    return this.#isJammed ? [door] : []
  }

  async start(): Promise<void> {
    this.#isJammed = true
  }

  trouble(): string | undefined {
    return this.#isJammed ? 'mail is jammed' : undefined
  }

  handicap(): string | undefined {
    return this.#isJammed ? 'its mail is jammed' : undefined
  }

  needs(): readonly (typeof need)[] {
    return this.#isJammed ? [need] : []
  }

  story(key: string): readonly StoryLine[] {
    return key === 'a' && this.#isJammed ? [line] : []
  }
}

const gauges = new Map<string, () => number>()
const meter: Meter = {
  ...silentMeter,
  gauge: (name, _options, read) => void gauges.set(name, read),
}
const mailer = new Mailer()
const shared = { hasStarted: false }
const shop = defineSettings('shop', { limit: { type: 'integer', default: 5, summary: 'Limit.' } })
const mail = defineModule({
  name: 'mail',
  summary: 'Sends mail.',
  api: mailApi,
  create(house: House) {
    const part = { start: async () => void (shared.hasStarted = true) }
    house.share(Symbol('pool'), () => ({ value: shared, part }))
    return mailer
  },
})
const archive = defineModule({
  name: 'archive',
  summary: 'Takes only the story from its lazy handlers.',
  create() {
    const lazy = lazyHandlers(defineContract('test.Archive', {}), 'SETTEE_NONE', async () => ({
      story: () => [{ ...line, at: 2, sentence: 'archived' }],
    }))
    return Object.assign(new EventEmitter(), {
      story: Reflect.get(lazy, 'story'),
    }) as unknown as Part
  },
})
const app = await createApp({ name: 'post' })
  .use(defineModule({ name: 'meter', summary: 'Measures.', create: () => ({ meter }) }))
  .use(shop)
  .use(mail)
  .use(archive)
  .use(http({ port: 0 }))
  .start({ argv: ['--allow-plaintext', 'all=127.0.0.1', '--gate.max-connections', '7'] })
after(() => app.stop())
const { house } = app
const url = app.doors.find(({ name }) => name === 'http')!.address
const get = async <Body>(path: string): Promise<Body> =>
  (await ask(url, `/api/v1/system${path}`)).json<Body>()

test('the house has its parts, gate, troubles, settings and shared values', () => {
  const running = house.parts.find(({ module }) => module === mail)!
  assert.equal(running.part, mailer)
  assert.equal(running.standIn, undefined)
  assert.equal(running.instance.cannotLeadReason!(), 'its mail is jammed')
  assert.deepEqual(needsOf(running), [{ module: 'mail', ...need }])
  assert.deepEqual(doorsOf(house), app.doors)
  assert.deepEqual(app.doors[0], { name: 'mail', ...door })
  assert.deepEqual(house.troubles(), [{ module: 'mail', sentence: 'mail is jammed' }])
  assert.equal(applicationHouse(house).gate, house.admission)
  assert.equal(shop.of(house).limit, 5)
  assert.ok(shared.hasStarted)
})

test("the parts of Settee's own modules have the deprecated hooks", () => {
  const partOf = (name: string): Part =>
    house.parts.find(({ module }) => module.name === name)!.part
  assert.equal(partOf('http').doors![0]!.address, url)
  assert.deepEqual(partOf('system').needs!(), [])
})

test('routes, fields and metrics answer under both names', async () => {
  assert.deepEqual(await get<Need[]>('/needs'), [{ module: 'mail', ...need }])
  assert.partialDeepStrictEqual(await get('/incidents'), [{ message: need.sentence }])
  const { doors, troubles, needCount } = await get<Overview>('/overview')
  assert.deepEqual([doors[0]!.name, troubles, needCount], ['mail', house.troubles(), 1])
  assert.partialDeepStrictEqual((await ask(url, '/ready')).json(), { troubles: ['mail is jammed'] })
  const story = await get<StoryEntry[]>('/find?key=a')
  assert.deepEqual(
    story.map(({ sentence, needsPerson }) => [sentence, needsPerson]),
    [
      ['sent', false],
      ['archived', false],
    ],
  )
  assert.deepEqual([gauges.get('settee_needs')!(), gauges.get('settee_incidents')!()], [1, 1])
})

test('describe({ sentence }) reaches the change log', async () => {
  const headers = { 'content-type': 'application/json' }
  await ask(url, '/api/v1/mail/flush', { method: 'POST', headers, body: '{"by":"ada"}' })
  const [change] = await get<Change[]>('/changes')
  assert.deepEqual([change!.sentence, change!.message], ['flushed the mail', 'flushed the mail'])
})

test('--gate.* sets --admission.*, and refusals are counted under both names', async (t) => {
  assert.equal(house.settings.values['admission.max-connections'], 7)
  const port = Number(new URL(url).port)
  const sockets = Array.from({ length: 9 }, () => connect(port, '127.0.0.1').on('error', () => {}))
  t.after(() => sockets.forEach((socket) => socket.destroy()))
  await Promise.any(sockets.map((socket) => once(socket.resume(), 'close')))
  const refusedCount = gauges.get('settee_gate_refused_total')!()
  assert.ok(refusedCount > 0)
  assert.equal(gauges.get('settee_admission_refused_total')!(), refusedCount)
})

test('openGate accepts the deprecated keys', async () => {
  const { gate, admission } = await openGate(
    { 'allow-plaintext': 'all=127.0.0.1', 'gate.max-connections': 1 },
    systemClock,
  )
  assert.equal(gate, admission)
  assert.ok(gate.isStrict)
})
