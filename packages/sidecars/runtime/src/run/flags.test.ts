import assert from 'node:assert/strict'
import { test } from 'node:test'
import { translateFlags } from './flags.ts'

const translate = (line: string) => translateFlags(line.split(' ')).join(' ')

test('the flags of dapr run are translated', () => {
  assert.equal(
    translate('-a shop -p=8000 -H 1 --dapr-grpc-port 2 --log-level debug --url http://a'),
    '--runtime.app-id shop --runtime.app-port=8000 --runtime.http-port 1 --runtime.grpc-port 2 --log.level debug --url http://a',
  )
})

test('a flag of Dapr that has no equivalent is refused with an alternative', () => {
  assert.throws(() => translate('-f dapr.yaml'), /-f is not supported; start one/)
  assert.throws(() => translate('--app-health-check-path=/up'), /use --app-ready-path/)
})
