/** Collects the results of an interop run, and prints each check as it ends. */
import { inspect } from 'node:util'
import { messageOf } from '@settee/kit'
import { until } from '@settee/test-support/until'

interface Failure {
  readonly name: string
  readonly error: unknown
}

/**
 * A check that takes longer has failed, in ms; raise it for checks that wait for a peer's timer.
 */
const defaultTimeoutMs = 60_000

export class Report {
  readonly only: string
  readonly #failures: Failure[] = []
  readonly #table: (readonly string[])[] = []
  #passed = 0

  /** @param only checks whose `group: name` does not contain it are left out. */
  constructor(only: string) {
    this.only = only.toLowerCase()
  }

  /** Prints the name and version of a peer. */
  peer(name: string, version: string): void {
    console.log(`peer  ${name} ${version}`)
  }

  note(text: string): void {
    console.log(`      ${text}`)
  }

  /** Counts a passed check without printing it. */
  count(): void {
    this.#passed += 1
  }

  /** Adds a row to the table that is printed before the summary. */
  row(head: readonly string[], cells: readonly string[]): void {
    if (this.#table.length === 0) this.#table.push(head)
    this.#table.push(cells)
  }

  /** The checks of one peer, for instance of one version on one database. */
  group(name: string): CheckGroup {
    return new CheckGroup(this, name)
  }

  isWanted(name: string): boolean {
    return this.only === '' || name.toLowerCase().includes(this.only)
  }

  pass(name: string, durationMs: number, found = ''): void {
    this.#passed += 1
    console.log(`ok    ${seconds(durationMs)}  ${name}${found === '' ? '' : ` (${found})`}`)
  }

  fail(name: string, error: unknown, durationMs = 0): void {
    this.#failures.push({ name, error })
    const [reason = ''] = messageOf(error).split('\n', 1)
    console.log(`FAIL  ${seconds(durationMs)}  ${name}: ${reason.slice(0, 200)}`)
  }

  /** Prints the failures and the closing line; returns the exit code. */
  summarize(): number {
    for (const { name, error } of this.#failures) {
      console.log(`\nFAIL ${name}\n${inspect(error, { depth: 6 }).slice(0, 6000)}`)
    }
    if (this.#table.length > 0) console.log(`\n${formatTable(this.#table)}`)
    console.log(`\n${this.#passed} passed, ${this.#failures.length} failed`)
    return this.#failures.length === 0 && this.#passed > 0 ? 0 : 1
  }
}

export class CheckGroup {
  readonly #report: Report
  readonly #name: string

  constructor(report: Report, name: string) {
    this.#report = report
    this.#name = name
  }

  /**
   * Runs one check. Its failure is counted, printed at the end and not thrown.
   * @param run fails by throwing; what it returns is printed beside the result.
   * @param timeoutMs default 60,000.
   */
  async check(
    name: string,
    run: () => Promise<string | void>,
    timeoutMs: number = defaultTimeoutMs,
  ): Promise<void> {
    const fullName = `${this.#name}: ${name}`
    if (!this.#report.isWanted(fullName)) return
    const startMs = performance.now()
    try {
      const found = await withDeadline(run(), timeoutMs)
      this.#report.pass(fullName, performance.now() - startMs, found ?? '')
    } catch (error) {
      this.#report.fail(fullName, error, performance.now() - startMs)
    }
  }
}

/** Waits until `isDone` returns true; rejects with `what` after `timeoutMs`. */
export async function eventually(
  what: string,
  isDone: () => boolean | Promise<boolean>,
  timeoutMs = 20_000,
): Promise<void> {
  await until(isDone, { what, timeoutMs, intervalMs: 20 })
}

async function withDeadline<Value>(work: Promise<Value>, timeoutMs: number): Promise<Value> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new Error(`no result within ${timeoutMs} ms`)), timeoutMs)
  })
  try {
    return await Promise.race([work, late])
  } finally {
    clearTimeout(timer)
  }
}

function formatTable(rows: readonly (readonly string[])[]): string {
  const widths = rows[0]!.map((_, i) => Math.max(...rows.map((row) => row[i]!.length)))
  return rows.map((row) => row.map((cell, i) => cell.padEnd(widths[i]!)).join('  ')).join('\n')
}

function seconds(durationMs: number): string {
  return `${(durationMs / 1000).toFixed(2).padStart(6)} s`
}
