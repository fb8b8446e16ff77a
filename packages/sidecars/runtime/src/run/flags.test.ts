import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readCommandLine } from './flags.ts'

const schema = { 'config.required': { type: 'boolean', default: false, summary: '' } } as const
const read = (line: string) => readCommandLine(line.split(' '), schema)
const translate = (line: string) => read(line).flags.join(' ')

test('the flags of dapr run are translated', () => {
  assert.equal(
    translate('-a shop -p=8000 -H1 --dapr-grpc-port 2 --log-level debug --url http://a'),
    '--runtime.app-id=shop --runtime.app-port=8000 --runtime.http-port=1 --runtime.grpc-port=2 --log.level=debug --url=http://a',
  )
  assert.equal(
    translate('--max-body-size 16Mi -M 9090 -I -1 --log-level fatal --app-ssl=false'),
    '--runtime.max-body-size=16MiB --http.port=9090 --log.level=error',
  )
})

test('the path of the health check counts only if the check is enabled', () => {
  assert.equal(translate('--app-health-check-path /up'), '')
  assert.equal(
    translate('--enable-app-health-check -p 1 --app-health-check-path up'),
    '--runtime.app-ready-path=/up --runtime.app-port=1',
  )
})

test('a command needs -- only before its flags', () => {
  assert.deepEqual(read('--config.required python app.py -p 1').command, ['python', 'app.py'])
  assert.deepEqual(read('--enable-profiling go run -- -p 1').command, ['go', 'run', '-p', '1'])
})

test('a flag without an equivalent is ignored, unless the application relies on it', () => {
  const { flags, ignored } = read('--scheduler-host-address= --enable-api-logging')
  assert.deepEqual([flags, ignored], [[], ['--scheduler-host-address', '--enable-api-logging']])
  assert.throws(() => read('-u /tmp'), /--unix-domain-socket is not supported; use the ports/)
})
