/**
 * `npm run docs:screenshots`: starts the example shop on free ports, and takes the manual's pictures
 * of the console. It needs the Chromium that `npm run setup:integration` installs. The package ships
 * the pictures, so keep them few and small.
 */
import '../answer-help.ts'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { chromium, type Page } from 'playwright-core'
import { rootDirectory } from '@settee/docs/pages'

const viewport = { width: 1200, height: 720 }
const timeoutMs = 300_000

/** Returns the address of the console. */
async function startShop(stack: AsyncDisposableStack): Promise<string> {
  const ports = ['http', 'tx', 'registry', 'observe'].map((name) => `--${name}.port=0`)
  const script = join(rootDirectory, 'examples/shop/src/main.ts')
  const shop = spawn(process.execPath, [script, '--calm', ...ports], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const exited = once(shop, 'exit')
  stack.defer(async () => {
    shop.kill('SIGINT')
    await exited
  })
  for await (const line of createInterface({ input: shop.stdout })) {
    const url = /console: +(http\S+)/.exec(line)?.[1]
    if (url === undefined) continue
    // The shop keeps printing, and would block on a full pipe.
    setImmediate(() => shop.stdout.resume())
    return url
  }
  throw new Error('the shop ended before it printed the address of the console')
}

async function takePicture(page: Page, name: string): Promise<void> {
  await page.locator('.live[data-phase=live]').waitFor()
  await page.locator('main [aria-busy]').first().waitFor({ state: 'detached' })
  await page.mouse.move(0, 0)
  const path = join(rootDirectory, 'docs/images', `${name}.png`)
  await page.screenshot({ path })
  process.stdout.write(`${path}\n`)
}

async function takePictures(page: Page, url: string): Promise<void> {
  await page.goto(`${url}/#/sagas?only=succeeded`)
  await page
    .getByRole('link', { name: /^order-/ })
    .first()
    .click()
  await page.getByRole('slider').waitFor()
  await takePicture(page, 'console-saga')

  await page.goto(`${url}/#/transactions`)
  await page.locator('tbody tr', { hasText: 'Rolled back' }).first().waitFor()
  await takePicture(page, 'console-transactions')

  await page.goto(`${url}/#/`)
  await page.locator('.health:not([data-level=loading])').waitFor()
  await takePicture(page, 'console')
}

await using stack = new AsyncDisposableStack()
const url = await startShop(stack)
const browser = await chromium.launch({
  executablePath: '/usr/bin/chromium-headless-shell',
  // Text without coloured edges compresses better.
  args: ['--disable-gpu', '--disable-lcd-text', '--no-proxy-server'],
})
stack.defer(() => browser.close())
const page = await browser.newPage({ viewport, locale: 'en-US', reducedMotion: 'reduce' })
page.setDefaultTimeout(timeoutMs)
await takePictures(page, url)
