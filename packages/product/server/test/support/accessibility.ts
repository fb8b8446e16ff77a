/// <reference lib="dom" />
/** Checks of a page that need no knowledge of it: axe-core's rules, its width and its text. */
import axe from 'axe-core'
import type { Page } from 'playwright-core'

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

/** Reports horizontal scrolling, and each direction mark or control character that is drawn. */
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
    return [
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
