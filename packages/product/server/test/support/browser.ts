/// <reference lib="dom" />
/** A real Chromium for tests of the console. It records every error in its pages. */
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  chromium,
  type Browser,
  type BrowserContext,
  type BrowserContextOptions,
  type Page,
} from 'playwright-core'

const chromiumPath = '/usr/bin/chromium-headless-shell'
const chromiumArguments = [
  '--headless',
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--no-proxy-server',
  // The name of a web page that points to its visitor's machine.
  '--host-resolver-rules=MAP page.example 127.0.0.1',
]

export const wide = { width: 1440, height: 900 }
export const narrow = { width: 390, height: 844 }

/** Without a GPU, the endless animation of the live indicator would keep a core busy. */
const defaultContext: BrowserContextOptions = {
  viewport: wide,
  locale: 'en-US',
  reducedMotion: 'reduce',
}

/** How long a test waits for a page. Playwright's 30 s are too short on a starved machine. */
const timeoutMs = 120_000

/** More tab stops than any page has. */
const maxTabs = 80

/** The folder for the screenshots of `--keep-screenshots`. */
const shotsFolder = process.argv.includes('--keep-screenshots')
  ? join(tmpdir(), 'settee-console-shots')
  : undefined

export interface TestBrowser {
  /** Errors, warnings and requests to other machines, of all pages. */
  readonly complaints: readonly string[]
  /** While the control plane is down or refuses requests, the browser logs each failed attempt. */
  expectFailures: boolean
  openPage(options?: BrowserContextOptions): Promise<Page>
  close(): Promise<void>
}

/** The test files of one process share one Chromium. Each has its own contexts in it. */
let shared: Promise<Browser> | undefined
let userCount = 0
let idleTimer: NodeJS.Timeout | undefined

/** How long Chromium waits for the next file before it closes, so that the process can end. */
const idleMs = 2000

async function launchChromium(): Promise<Browser> {
  try {
    return await chromium.launch({ executablePath: chromiumPath, args: chromiumArguments })
  } catch (cause) {
    const remedy = 'run npm run setup:integration'
    throw new Error(`${chromiumPath} does not start: ${remedy}`, { cause })
  }
}

function releaseChromium(browser: Browser): void {
  if (--userCount > 0) return
  idleTimer = setTimeout(() => {
    shared = undefined
    void browser.close()
  }, idleMs)
}

export async function openTestBrowser(): Promise<TestBrowser> {
  clearTimeout(idleTimer)
  userCount++
  const browser = await (shared ??= launchChromium())
  const contexts: BrowserContext[] = []
  const complaints: string[] = []
  const opened: TestBrowser = {
    complaints,
    expectFailures: false,
    async openPage(options) {
      const context = await browser.newContext({ ...defaultContext, ...options })
      contexts.push(context)
      context.setDefaultTimeout(timeoutMs)
      await context.addInitScript(() => {
        addEventListener('securitypolicyviolation', (violation) =>
          console.error(
            `the policy forbids ${violation.violatedDirective} ${violation.blockedURI}`,
          ),
        )
      })
      const page = await context.newPage()
      page.on('pageerror', (error) => complaints.push(`error in the page: ${error.message}`))
      page.on('console', (message) => {
        const { url } = message.location()
        // A control plane that is stopping refuses the page's attempt to reopen its event stream.
        const isStopping =
          url.includes('/api/v1/events?') && message.text().includes('status of 503')
        const isExpected =
          opened.expectFailures &&
          (isStopping || /net::ERR_|status of 4(01|09)/.test(message.text()))
        if (['error', 'warning'].includes(message.type()) && !isExpected) {
          complaints.push(`${message.type()} in the browser's console: ${message.text()} ${url}`)
        }
      })
      page.on('request', (request) => {
        const { protocol, hostname } = new URL(request.url())
        if (protocol.startsWith('http') && hostname !== '127.0.0.1') {
          complaints.push(`a request was sent to another machine: ${request.url()}`)
        }
      })
      return page
    },
    async close() {
      await Promise.all(contexts.map((context) => context.close()))
      releaseChromium(browser)
    },
  }
  return opened
}

/** Presses Tab until the element called `name` has the focus, which must be visible. */
export async function tabTo(page: Page, name: string | RegExp): Promise<void> {
  const seen: string[] = []
  while (seen.length < maxTabs) {
    await page.keyboard.press('Tab')
    const focused = await page.evaluate(() => {
      const element = document.activeElement as HTMLElement & { labels?: Iterable<HTMLElement> }
      const labels = [...(element.labels ?? [])].map(({ textContent }) => textContent).join(' ')
      const { outlineStyle, boxShadow } = getComputedStyle(element)
      const frame = getComputedStyle(
        element.closest('.ant-radio-wrapper, .ant-input-affix-wrapper') ?? element,
      )
      const isVisible = [outlineStyle, boxShadow, frame.boxShadow].some((one) => one !== 'none')
      return { name: element.ariaLabel ?? (labels || element.textContent), isVisible }
    })
    seen.push(focused.name.trim())
    if (!(typeof name === 'string' ? focused.name.trim() === name : name.test(focused.name)))
      continue
    assert.ok(focused.isVisible, `the focus on ${focused.name} is not visible`)
    return
  }
  assert.fail(`Tab does not reach ${name}, only ${seen.join(', ')}`)
}

export async function assertNoHorizontalScrolling(page: Page, where: string): Promise<void> {
  const overflow = await page.evaluate(
    () => document.documentElement.scrollWidth - document.documentElement.clientWidth,
  )
  assert.equal(overflow, 0, `${where} scrolls horizontally by ${overflow} px`)
}

/** Each width in both languages, and each language in both colour schemes. */
const layouts = {
  en: [
    [390, 'light'],
    [768, 'dark'],
    [1440, 'light'],
  ],
  zh: [
    [390, 'dark'],
    [768, 'light'],
    [1440, 'dark'],
  ],
} as const

/**
 * Checks that no page scrolls sideways in any layout. It loads each page once for each language,
 * at the smallest width, and leaves the console wide, dark and in Chinese.
 * @param addresses the part of each page's URL after the `#`, by a name for its screenshots.
 */
export async function assertPagesFit(
  page: Page,
  addresses: Readonly<Record<string, string>>,
  open: (address: string) => Promise<void>,
): Promise<void> {
  for (const [language, variants] of Object.entries(layouts)) {
    await page.evaluate((chosen) => localStorage.setItem('settee.language', chosen), language)
    await page.reload()
    await page.locator(`html[lang^=${language}]`).waitFor()
    for (const [name, address] of Object.entries(addresses)) {
      for (const [index, [width, colorScheme]] of variants.entries()) {
        await page.setViewportSize({ width, height: 900 })
        await page.emulateMedia({ colorScheme })
        await (index === 0 ? open(address) : waitForLayout(page))
        await assertNoHorizontalScrolling(page, `${name} at ${width} in ${language}`)
        await keepScreenshot(page, `${width}-${language}-${colorScheme}-${name}`)
      }
    }
  }
}

/** A component learns its new width in one frame, and is drawn with it in the next. */
async function waitForLayout(page: Page): Promise<void> {
  await page.evaluate(async () => {
    for (let frame = 0; frame < 2; frame++) await new Promise(requestAnimationFrame)
  })
}

/** Saves a screenshot of the whole page, after its animations have ended. */
export async function keepScreenshot(page: Page, name: string): Promise<void> {
  if (shotsFolder === undefined) return
  mkdirSync(shotsFolder, { recursive: true })
  await page.evaluate(async () => {
    const ending = document
      .getAnimations()
      .filter(({ effect }) => effect?.getComputedTiming().endTime !== Infinity)
    await Promise.allSettled(ending.map(({ finished }) => finished))
  })
  await page.screenshot({ path: join(shotsFolder, `${name}.png`), fullPage: true })
}
