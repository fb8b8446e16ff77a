/**
 * Tests in a real Chromium, with a real worker, that a job is run, watched, retried, stopped,
 * edited and paused.
 */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { jobs, schedule, type Run } from '@settee/scheduler'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'
import { assertNoHorizontalScrolling, narrow, openTestBrowser } from '../support/browser.ts'

const hostile = `<img src=x onerror=alert(1)>${'x'.repeat(200)}`

test('a run is shown live, its failure on the timeline, and the next times of a schedule while typing', async () => {
  await using stack = new AsyncDisposableStack()
  const bank = new EventEmitter()
  async function settle({ log, progress, signal }: Run): Promise<void> {
    progress(3, 4)
    log('asking the bank')
    await once(bank, 'refusal', { signal })
    log(hostile)
    throw new Error(hostile)
  }
  const plane = await startControlPlane(stack, createControlPlane())
  const url = plane.url
  const browser = await openTestBrowser()
  stack.defer(() => browser.close())
  const page = await browser.openPage({ viewport: narrow, timezoneId: 'UTC' })
  async function see(text: string | RegExp): Promise<void> {
    await page.getByText(text).filter({ visible: true }).first().waitFor()
    await assertNoHorizontalScrolling(page, page.url())
  }
  async function act(name: string, fill?: () => Promise<void>): Promise<void> {
    await page.getByRole('button', { name, exact: true }).click()
    await page.getByRole('dialog', { name: `${name} · settle` }).waitFor()
    await fill?.()
    await page.getByLabel('Your name').fill('Ada')
    assert.equal(await page.locator('dialog [type=submit]').isDisabled(), true)
    await page.locator('dialog textarea').fill('the bank has called')
    await page.click('dialog [type=submit]')
    await page.locator('dialog').waitFor({ state: 'detached' })
  }

  await page.goto(`${url}/#/jobs`)
  await see('No jobs yet')
  const options = {
    cron: '0 0 2 1 1 ? 2099',
    timeZone: 'Asia/Shanghai',
    maxAttempts: 1,
    catchUp: 'all',
  } as const
  const app = await createApp({ name: 'billing' })
    .use(schedule('settle', options, settle))
    .start({ argv: ['--url', url] })
  stack.defer(() => app.stop())
  await page.click('.job-name')
  await act('Run now', () => page.getByLabel('Run it anyway').check())
  await page.getByRole('link', { name: '#1' }).click()
  await see('3 / 4')
  await see('asking the bank')
  bank.emit('refusal')
  await page.getByRole('log').getByText(hostile).first().waitFor()
  await page.goto(`${url}/#/jobs`)
  await page.locator('.job-verdict', { hasText: hostile }).waitFor()
  await see('attempt 1 of 1 failed')
  await page.locator('.job-track').getByText('×').click()
  await act('Retry')
  await act('Stop')
  await see('an operator or an application cancelled it')

  await page.goto(`${url}/#/jobs/settle`)
  browser.expectFailures = true
  await act('Edit', async () => {
    await page.getByLabel('cron', { exact: true }).fill('61 3 * * *')
    await page.getByRole('alert').getByText('61').waitFor()
    await page.getByLabel('cron', { exact: true }).fill('30 3 * * *')
    await page
      .locator('dialog tr', { hasText: /03:30:00.*19:30:00/ })
      .nth(9)
      .waitFor()
  })
  await see(`Edited; the code declares ${options.cron}`)
  await see('daily 03:30')
  await act('Pause')
  await act('Resume', async () => {
    assert.equal(await page.locator('dialog select').inputValue(), 'catchUpTimes')
  })
  await act('Reset to code')
  await see('2099-01-01 02:00:00')
  await app.stop()
  await see(/^No worker$/)

  // Firings that fail close together share one symbol, and no symbol covers a run.
  const mailer = await createApp({ name: 'mailer' })
    .use(schedule('mail', { maxAttempts: 1 }, () => assert.fail('no stamp')))
    .start({ argv: ['--url', url] })
  stack.defer(() => mailer.stop())
  for (let i = 0; i < 3; i++) await jobs(mailer.context).enqueue('mail', undefined)
  await page.goto(`${url}/#/jobs`)
  const track = page.locator('.job-line', { hasText: 'mailer' })
  await track.locator('.job-sign', { hasText: '×3' }).waitFor()
  const sign = (await track.locator('.job-sign').boundingBox())!
  assert.ok(sign.y + sign.height <= (await track.locator('.job-run').first().boundingBox())!.y)
  await page.goto(`${url}/#/jobs/mail`)
  await page.getByRole('link', { name: 'Dead 3' }).waitFor()
  await page.getByRole('link', { name: 'Done 0' }).click()
  await page.getByRole('link', { name: /^#/ }).first().waitFor({ state: 'detached' })

  // A schedule that an application has created needs no worker, and has only the caller's options.
  const workers = page.getByRole('heading', { name: 'Workers' })
  await workers.waitFor()
  await jobs(mailer.context).upsertSchedule('mail', 'ada', { cron: '0 3 1 1 *', count: 2 })
  await page.getByRole('link', { name: 'Schedules that applications have created: 1' }).waitFor()
  await page.goto(`${url}/#/jobs/schedule:mail:ada`)
  await see('This schedule enqueues the job mail, for the key ada.')
  await see('0 3 1 1 *')
  assert.equal(await workers.count(), 0)
  assert.equal(await page.getByText(/^(overlap|window|next|handler)$/).count(), 0)
  assert.deepEqual(browser.complaints, [])
})
