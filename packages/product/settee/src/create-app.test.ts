import assert from 'node:assert/strict'
import { test } from 'node:test'
import { http, type RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { SetteeError } from '@settee/kit'
import type { Trace, TraceSummary } from '@settee/observe/internal/api'
import {
  client,
  createApp,
  defineContract,
  fromContext,
  method,
  serve,
  withBusinessKey,
} from './index.ts'
import { testApp } from './testing.ts'

const contract = defineContract('test.Account', {
  debit: method<string, string>({ isIdempotent: true }),
})

function get({ listeners }: RunningApp, path: string) {
  return ask(listeners.find(({ name }) => name === 'http')!.address, path)
}

test('without configuration, a business key finds the calls and log lines, and metrics are recorded', async () => {
  let attempts = 0
  const account = serve(
    contract,
    fromContext(({ log }) => ({
      debit(user) {
        if (++attempts === 1) throw new SetteeError('BUSY', true, 'try again')
        log.warn('nearly empty', { account: { user, password: 'hunter2' } })
        return 'done'
      },
    })),
  )
  await using tested = await testApp(
    createApp({ name: 'account' })
      .use(account)
      .use(http({ port: 0 })),
  )
  const called = withBusinessKey('order-42', () =>
    client(tested.app.context, contract).debit('ada'),
  )
  const find = async (): Promise<Trace | undefined> => {
    await tested.advance(250)
    const traces = '/api/v1/observe/traces'
    const [found] = (await get(tested.controlPlane, `${traces}?key=order-42`)).json<
      TraceSummary[]
    >()
    return found && (await get(tested.controlPlane, `${traces}/${found.traceId}`)).json<Trace>()
  }
  let trace = await find()
  while (trace?.spanCount !== 4 || trace.logs.length === 0) trace = await find()
  assert.equal(await called, 'done')

  const { spanId, message, attributes, component } = trace.logs[0]!
  const { kind, error } = trace.spans.find(({ id }) => id === spanId)!
  assert.deepEqual([kind, error, component, message], ['server', '', 'application', 'nearly empty'])
  assert.deepEqual(attributes, {
    business_key: 'order-42',
    'account.user': 'ada',
    'account.password': '***',
  })
  const { text } = await get(tested.app, '/metrics')
  const figures = text.matchAll(/^settee_rpc_(\w+(?:total|seconds_count|bytes_sum))\S+ (\d+)/gm)
  assert.deepEqual(
    Object.fromEntries([...figures].map(([, name, value]) => [name, Number(value)])),
    {
      client_seconds_count: 1,
      client_failures_total: 0,
      client_retries_total: 1,
      client_received_bytes_sum: 6,
      server_seconds_count: 2,
      server_failures_total: 1,
      server_received_bytes_sum: 10,
    },
  )
})
