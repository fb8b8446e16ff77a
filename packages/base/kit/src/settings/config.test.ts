import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { describeConfig, environmentName, parseConfig, type ConfigSchema } from './config.ts'
import { isSetteeError } from '../errors.ts'

const schema = {
  'tx.port': { type: 'port', default: 8091, summary: 'Port of the coordinator.' },
  'tx.store.dir': { type: 'string', default: '', summary: 'Directory of the journal.' },
  'tx.lock-wait': { type: 'durationMs', default: 300, summary: 'Longest wait for a lock.' },
  'journal.segment': { type: 'sizeBytes', default: 1024, summary: 'Size of a segment.' },
  retries: { type: 'integer', default: 3, summary: 'Attempts.' },
  once: { type: 'boolean', default: false, summary: 'Run a bounded workload.' },
} as const satisfies ConfigSchema

function parse(argv: readonly string[], env: Record<string, string> = {}) {
  return parseConfig(schema, { argv, env })
}

test('without flags and environment the defaults apply', () => {
  assert.deepEqual(parse([]), {
    config: {
      'tx.port': 8091,
      'tx.store.dir': '',
      'tx.lock-wait': 300,
      'journal.segment': 1024,
      retries: 3,
      once: false,
    },
    positional: [],
  })
})

test('a flag wins over the environment, the environment over the default', () => {
  const env = { SETTEE_TX_PORT: '1', SETTEE_RETRIES: '7' }
  const { config } = parse(['--tx.port', '2'], env)
  assert.deepEqual([config['tx.port'], config.retries], [2, 7])
})

test('a flag takes its value after a space or an equals sign, and a switch needs none', () => {
  const { config, positional } = parse([
    'dev',
    '--tx.store.dir=a=b',
    '--once',
    '--retries',
    '9',
    'x',
  ])
  assert.equal(config['tx.store.dir'], 'a=b')
  assert.equal(config.once, true)
  assert.equal(config.retries, 9)
  assert.deepEqual(positional, ['dev', 'x'])
  assert.equal(parse(['--tx.store.dir=--a']).config['tx.store.dir'], '--a')
  assert.equal(parse(['--once=false'], { SETTEE_ONCE: 'true' }).config.once, false)
})

describe('units', () => {
  const accepted = [
    ['tx.lock-wait', '1500', 1500],
    ['tx.lock-wait', '500ms', 500],
    ['tx.lock-wait', '10s', 10_000],
    ['tx.lock-wait', '5m', 300_000],
    ['tx.lock-wait', '2h', 7_200_000],
    ['tx.lock-wait', '1d', 86_400_000],
    ['journal.segment', '64KiB', 65_536],
    ['journal.segment', '8MiB', 8_388_608],
    ['journal.segment', '1GiB', 1_073_741_824],
    ['tx.port', '0', 0],
    ['tx.port', '65535', 65_535],
  ] as const
  for (const [key, text, value] of accepted) {
    test(`--${key} ${text} is ${value}`, () => {
      assert.equal(parse([`--${key}`, text]).config[key], value)
    })
  }
})

describe('the error for a bad value names the option, the value and the expected form', () => {
  const refused = [
    [['--tx.port', '65536'], /--tx\.port is "65536", but must be a port from 0 to 65535/],
    [['--tx.port', 'http'], /must be a port/],
    [['--retries', '1.5'], /must be a whole number/],
    [['--retries', '-1'], /must be a whole number/],
    [['--retries', '9999999999999999'], /must be a whole number/],
    [['--tx.lock-wait', '5 sec'], /must be a duration such as/],
    [['--tx.lock-wait', '5constructor'], /must be a duration such as/],
    [['--tx.lock-wait', '999999999999999d'], /must be a duration such as/],
    [['--journal.segment', '1K'], /must be a size such as/],
    [['--once=yes'], /must be true or false/],
    [['--tx.store.dir'], /--tx\.store\.dir needs a value: Directory of the journal/],
    [['--tx.store.dir', '--once'], /--tx\.store\.dir needs a value/],
  ] as const
  for (const [argv, message] of refused) {
    test(argv.join(' '), () => {
      assert.throws(
        () => parse(argv),
        (error: Error) =>
          isSetteeError(error, 'SETTEE_CONFIG_BAD_VALUE') && message.test(error.message),
      )
    })
  }
  test('from the environment, by the name of the variable', () => {
    assert.throws(() => parse([], { SETTEE_TX_PORT: 'x' }), /^SetteeError: SETTEE_TX_PORT is "x"/)
  })
})

describe('addresses are checked before anything connects', () => {
  const urls = { url: { type: 'urls', default: 'http://a:1', summary: 'Where.' } } as const
  const read = (SETTEE_URL: string, ...argv: string[]): string =>
    parseConfig(urls, { argv, env: { SETTEE_URL } }).config.url

  test('commas separate them, and an empty value counts as not given', () => {
    assert.equal(read('http://b:1, https://c/settee,'), 'http://b:1,https://c/settee')
    assert.equal(read(' '), 'http://a:1')
    assert.equal(read('http://b:1', '--url='), 'http://b:1')
    const file = { path: 'settee.json', text: '{"url":""}' }
    assert.equal(parseConfig(urls, { file }).config.url, 'http://a:1')
  })

  const refused = [
    [
      'localhost:7091',
      /^SETTEE_URL is "localhost:7091", .* address such as http:\/\/localhost:7091$/,
    ],
    ['http://b:1,10.0.0.7:80', /is "10\.0\.0\.7:80", .* such as http:\/\/10\.0\.0\.7:80$/],
    ['ftp://b:1', /such as http:\/\/localhost:7091$/],
    ['http://b:port', /such as http:\/\/localhost:7091$/],
  ] as const
  for (const [text, message] of refused) {
    test(text, () => assert.throws(() => read(text), { code: 'SETTEE_CONFIG_BAD_VALUE', message }))
  }
})

describe('an unknown option is refused with the nearest name', () => {
  const unknown = [
    ['--tx.prot', /unknown option --tx\.prot; did you mean --tx\.port\?/],
    ['--txstoredir', /did you mean --tx\.store\.dir\?/],
    ['--ones', /did you mean --once\?/],
    ['--completely-different', /--help lists the options/],
    ['--constructor', /unknown option --constructor/],
    ['--__proto__=1', /unknown option --__proto__/],
  ] as const
  for (const [argument, message] of unknown) {
    test(argument, () => {
      assert.throws(
        () => parse([argument]),
        (error: Error) =>
          isSetteeError(error, 'SETTEE_CONFIG_UNKNOWN_KEY') && message.test(error.message),
      )
    })
  }
})

describe('a variable that belongs to no option is refused with the nearest name', () => {
  const unknown = [
    ['SETTEE_TX_PROT', /SETTEE_TX_PROT belongs to no option; did you mean SETTEE_TX_PORT\?$/],
    ['SETTEE_STORE_DIR', /did you mean SETTEE_TX_STORE_DIR\?$/],
    ['SETTEE_TX_LOCK-WAIT', /did you mean SETTEE_TX_LOCK_WAIT\?$/],
    ['SETTEE_DBASE', /did you mean SETTEE_DATABASE\?$/],
    ['SETTEE_VERSION', /SETTEE_VERSION belongs to no option; --help lists the options$/],
    ['SETTEE_', /SETTEE_ belongs to no option/],
  ] as const
  for (const [name, message] of unknown) {
    test(name, () => {
      assert.throws(
        () => parseConfig(schema, { env: { [name]: '1' }, otherKeys: ['database'] }),
        (error: Error) =>
          isSetteeError(error, 'SETTEE_CONFIG_UNKNOWN_KEY') && message.test(error.message),
      )
    })
  }
})

test('variables of other readers, and those that Kubernetes sets for Services, are not refused', () => {
  const env = {
    SETTEE_DATABASE: 'sqlite',
    SETTEE_TX_PORT: 'tcp://10.96.0.7:8091',
    SETTEE_TX_PORT_8091_TCP_ADDR: '10.96.0.7',
    SETTEE_SERVICE_HOST: '10.96.0.7',
    SETTEE_SERVICE_PORT_BOLT: '9600',
    SETTEE_RETRIES: undefined,
    TX_PORT: '7',
  }
  const { config } = parseConfig(schema, { env, otherKeys: ['database'] })
  assert.equal(config['tx.port'], 8091)
  assert.equal(config.retries, 3)
})

test('a key has one environment variable', () => {
  assert.equal(environmentName('tx.store.dir'), 'SETTEE_TX_STORE_DIR')
  assert.equal(environmentName('tx.lock-wait'), 'SETTEE_TX_LOCK_WAIT')
})

test('the description lists every flag with type, summary and default, in 80 columns', () => {
  const lines = describeConfig(schema).split('\n')
  assert.equal(lines.length, Object.keys(schema).length)
  assert.match(lines[0]!, /^ {2}--tx\.port PORT +Port of the coordinator\. Default: 8091\.$/)
  assert.doesNotMatch(lines[1]!, /Default/)
  assert.match(lines[2]!, / DURATION +Longest wait for a lock\. Default: 300ms\.$/)
  assert.match(lines[3]!, / SIZE +Size of a segment\. Default: 1KiB\.$/)
  assert.match(lines[5]!, /^ {2}--once {2,}Run a bounded workload\.$/)
  const columns = lines.map((line, i) => line.indexOf(Object.values(schema)[i]!.summary))
  assert.equal(new Set(columns).size, 1)
  const summary = `${'Long '.repeat(20)}${'x'.repeat(90)}`
  const long = describeConfig({
    short: schema.once,
    'a-name-that-is-much-too-long': { ...schema.once, summary },
  })
  assert.match(
    long,
    /^.{11}Run [^]*\n {2}--a-name-that-is-much-too-long(\n {11}Long.{20,65}){2}\n {11}x{90}$/,
  )
})

test('an option can inherit its default from another', () => {
  const inheriting = {
    host: { type: 'string', default: 'a', summary: 'Address.' },
    'tx.host': { type: 'string', default: 'a', defaultFrom: 'host', summary: 'Address.' },
  } as const satisfies ConfigSchema
  const read = (text: string) =>
    parseConfig(inheriting, { argv: ['--host=c'], file: { path: 'settee.json', text } }).config
  assert.deepEqual([read('{}')['tx.host'], read('{"tx.host":"b"}')['tx.host']], ['c', 'b'])
  assert.match(describeConfig(inheriting), /--tx\.host .* Default: the value of --host\./)
})
