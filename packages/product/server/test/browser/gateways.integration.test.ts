import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startLinkedSites } from '@settee/test-support/gateway'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import { assertNoHorizontalScrolling, narrow, openTestBrowser } from '../support/browser.ts'
import { silent } from '../support/sites.ts'

test("the gateways page shows links, another site's text as text, and translated incidents", async () => {
  await using stack = new AsyncDisposableStack()
  const { url } = await startControlPlane(stack, createControlPlane(), { settings: silent })
  const browser = stack.adopt(await openTestBrowser(), (one) => one.close())
  const { shop: site } = await startLinkedSites(stack, { shop: { url, components: () => [] } })
  const call = { kind: 'call', direction: 'in', site: 'bank', caller: '<b>loans</b>' } as const
  const rest = { method: 'get', code: 'X', durationMs: 0, traceId: '', detail: 'x'.repeat(300) }
  site.gateway.audit.record({ ...call, ...rest, resource: 'a.B', outcome: 'refused' })
  await site.update({ listen: 0 })
  const chinese = await browser.openPage({ locale: 'zh-CN', viewport: narrow })
  await chinese.goto(`${url}/#/gateways`)
  await chinese.getByRole('table', { name: '连接' }).getByText('已连接').waitFor()
  await chinese.getByText('<b>loans</b>').first().waitFor()
  await chinese.getByText('网关“gateway”拒绝了修改后的配置文件').first().waitFor()
  await assertNoHorizontalScrolling(chinese, 'the gateways')
  assert.deepEqual(browser.complaints, [])
})
