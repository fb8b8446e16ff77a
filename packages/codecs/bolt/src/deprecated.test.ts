import assert from 'node:assert/strict'
import { test } from 'node:test'
import { processLogger, Secret, systemClock as clock, systemRandom } from '@settee/kit'
import { Gate } from '@settee/wire'
import { Caller, createExchangeDoor, defineProtocol, type DoorHouse } from '@settee/bolt'

const spec = { retryable: false, summary: '' }
const protocol = defineProtocol({
  server: 'the test server',
  exchanges: {},
  maxFrameBytes: 4096,
  windowBytes: 4096,
  codePrefix: 'T_',
  errors: {
    T_BAD_OPTION: spec,
    T_BUSY: spec,
    T_CLOSED: spec,
    T_REFUSED: spec,
    T_TOO_LARGE: spec,
    T_UNCONFIRMED: spec,
    T_UNREACHABLE: spec,
  },
})

test('createExchangeDoor uses the "gate" and the token of its "house"', async (t) => {
  const gate = new Gate()
  const failure = Promise.withResolvers<string>()
  gate.countFailure = (name) => failure.resolve(name)
  const log = { ...processLogger, warn() {} }
  const house: DoorHouse = { clock, log, allowRemote: false, gate, token: new Secret('right') }
  const welcome = () => ({ answerer: {}, leave() {} })
  const options = { protocol, name: 'test', host: '127.0.0.1', port: 0, danger: '', welcome }
  const listener = createExchangeDoor({ ...options, house })
  await listener.start()
  t.after(() => listener.stop())
  assert.ok(gate.isOpen('test'))
  const client = { client: 'test', token: new Secret('wrong'), timeoutMs: 30_000 }
  const { address } = listener
  const caller = new Caller(protocol, { ...client, address, clock, random: systemRandom, log })
  assert.equal(await failure.promise, 'test')
  caller.close()
})
