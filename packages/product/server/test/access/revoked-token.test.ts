import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ask } from '@settee/test-support/http-client'
import { AccessSite } from '../support/access-site.ts'

test('a revoked token does not block its address, but a guess next to it does', async (t) => {
  const argv = ['--allow-plaintext=all=127.0.0.1', '--admission.max-failures=3']
  const site = await AccessSite.start({ only: 'registry', argv })
  t.after(() => site.stop())
  const { id, token } = await site.createToken('order')
  await site.post(`/access/tokens/${id}/revoke`)
  const send = async (query: string): Promise<void> => {
    const headers = { authorization: `Bearer ${token}` }
    for (let count = 0; count < 20; count++)
      assert.equal(
        (await ask(site.url, `/api/v1/system/overview${query}`, { headers })).status,
        401,
      )
  }
  await send('')
  assert.equal((await site.get<unknown[]>('/access/tokens')).length, 1)
  await assert.rejects(send('?token=guess'), { code: /ECONNRESET|EPIPE/ })
})
