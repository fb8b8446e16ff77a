/** Compares what a test has found with a file in `accepted-breaks/`, which has one break on each line. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { rootDirectory } from './releases.ts'

/** Also fails for a line that no longer applies, because it would hide a later break. */
export function assertAcceptedBreaks(
  kind: 'names' | 'signatures' | 'manual',
  breaks: readonly string[],
): void {
  const file = `releases/accepted-breaks/${kind}.txt`
  const accepted = new Set(readFileSync(join(rootDirectory, file), 'utf8').match(/.+/g))
  // `settee/NAME` re-exports `@settee/NAME`, so one line stands for both.
  const found = new Set(breaks.map((line) => line.replace('@settee/', 'settee/')))
  const problems = [
    ...found
      .difference(accepted)
      .values()
      .map((line) => `+ ${line}`),
    ...accepted
      .difference(found)
      .values()
      .map((line) => `- ${line}`),
  ]
  assert.ok(
    problems.length === 0,
    `Undo these breaks, or add each to ${file} and its upgrade step to the changelog:\n` +
      problems.join('\n'),
  )
}
