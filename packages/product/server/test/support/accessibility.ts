/// <reference lib="dom" />
/** Checks of a page that need no knowledge of it: axe-core's rules, its width and its text. */
import axe from 'axe-core'
import type { Page } from 'playwright-core'
import { keepScreenshot, narrow } from './browser.ts'

const laptop = { width: 1366, height: 800 }
const layouts = [
  { colorScheme: 'dark', viewport: narrow, background: 'rgb(17, 21, 21)' },
  { colorScheme: 'light', viewport: laptop, background: 'rgb(246, 245, 241)' },
] as const

/** Returns one line for each element that violates a rule of WCAG 2.2 AA or a best practice. */
export async function findViolations(page: Page): Promise<string[]> {
  if (await page.evaluate(() => !('axe' in globalThis))) await page.evaluate(axe.source)
  return page.evaluate(async () => {
    const { violations } = await (globalThis as unknown as { axe: typeof axe }).axe.run({
      rules: { 'target-size': { enabled: true } },
      resultTypes: ['violations'],
      preload: false,
    })
    return violations.flatMap(({ id, nodes }) =>
      nodes.map(({ html, any }) => `${id}: ${html.slice(0, 120)} ${any[0]?.message ?? ''}`),
    )
  })
}

/** Reports horizontal scrolling, squeezed names, and direction marks or control characters. */
export function findLayoutProblems(page: Page): Promise<string[]> {
  return page.evaluate(() => {
    const { scrollWidth, clientWidth } = document.documentElement
    const tooltips = Array.from(
      document.querySelectorAll<HTMLElement>('[title]'),
      (one) => one.title,
    )
    const text = [document.title, document.body.innerText, ...tooltips].join('\n')
    const raw = text.match(/.{0,30}(?![\t\n])[\p{Cc}\p{Cf}]/gu) ?? []
    const overflow = scrollWidth - clientWidth
    const squeezed = Array.from(document.querySelectorAll('td[data-place=lead]')).filter(
      ({ clientWidth: width }) => width > 0 && width < 80,
    )
    return [
      ...squeezed.map(({ textContent }) => `it squeezes ${textContent.slice(0, 40)}`),
      ...(overflow > 0 ? [`it scrolls horizontally by ${overflow} px`] : []),
      ...raw.map((part) => `it draws ${JSON.stringify(part)}`),
    ]
  })
}

/** Opens an address after the `#`, and waits until the page has its data. */
export async function openConsole(page: Page, url: string, address: string): Promise<void> {
  await page.goto(`${url}/#${address}`)
  await page.locator('.live[data-phase=live]').waitFor()
  await page.evaluate(async () => {
    for (let frame = 0; frame < 2; frame++) await new Promise(requestAnimationFrame)
  })
  await page.waitForFunction(() => document.querySelector('main [aria-busy]') === null)
}

/** Checks the page on a phone in dark colours, and on a laptop in light colours. */
export async function findProblems(page: Page, name: string): Promise<string[]> {
  const problems: string[] = []
  for (const { colorScheme, viewport, background } of layouts) {
    await page.setViewportSize(viewport)
    await page.emulateMedia({ colorScheme })
    await page.waitForFunction(
      (color) => getComputedStyle(document.body).backgroundColor === color,
      background,
    )
    const found = [...(await findViolations(page)), ...(await findLayoutProblems(page))]
    problems.push(...found.map((problem) => `${name}, ${colorScheme}: ${problem}`))
    await keepScreenshot(page, `${colorScheme}-${name}`)
  }
  return problems
}
