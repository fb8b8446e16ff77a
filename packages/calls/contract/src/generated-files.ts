/** Writes generated files, or checks that they are up to date. */
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { print } from '@settee/boot/internal/cli'
import { messageOf, readTextFile } from '@settee/kit/internal'
import { contractToolError } from './errors.ts'
import { generatedMark, remarkMark } from './source-text.ts'

/** Undefined if the file does not exist. A file that is unreadable is an error. */
export function readEarlier(path: string): string | undefined {
  return existsSync(path) ? readTextFile(path) : undefined
}

/** @param texts the new text by path. */
export function updateFiles(texts: ReadonlyMap<string, string>, isCheck: boolean): void {
  const changes = [...texts]
    .map(([path, text]) => ({ path, text, earlier: readEarlier(path) }))
    .filter(({ text, earlier }) => earlier === undefined || !isSame(earlier, text, isCheck))
  if (changes.length === 0) {
    return print(`${texts.size === 1 ? [...texts.keys()].join() : 'Each file'} is up to date.`)
  }
  if (isCheck) {
    const problems = changes.map(
      ({ path, earlier }) => `${path} ${earlier === undefined ? 'is missing' : 'is out of date'}`,
    )
    const message = `${problems.join(', ')}; run the same command without --check`
    throw contractToolError('SETTEE_CONTRACT_OUTDATED', message)
  }
  // An empty file is what a shell leaves when it redirects the output.
  const foreign = changes.find(({ earlier }) => earlier && !earlier.includes(`// ${generatedMark}`))
  if (foreign !== undefined) {
    throw unwritable(foreign.path, 'Settee did not generate it; remove it, or choose another --out')
  }
  for (const { path, text } of changes) {
    try {
      mkdirSync(dirname(path), { recursive: true })
      // The earlier file has the keys of the methods, so a failed write must leave it whole.
      writeFileSync(`${path}.tmp`, text)
      renameSync(`${path}.tmp`, path)
    } catch (error) {
      throw unwritable(path, messageOf(error))
    }
    print(`Wrote ${path}`)
  }
}

/** A check accepts a file that has no remarks at all, because its contract is the same. */
function isSame(earlier: string, text: string, isCheck: boolean): boolean {
  const ignoresRemarks = isCheck && !earlier.includes(remarkMark)
  const lines = text.split('\n').filter((line) => !(ignoresRemarks && line.startsWith(remarkMark)))
  return toTokens(earlier) === toTokens(lines.join('\n'))
}

/** Drops what a formatter or a checkout on Windows changes: spaces, quotes and separators. */
function toTokens(text: string): string {
  return text.match(/[\p{ID_Continue}$]+|[^\s;,'"|]/gu)?.join(' ') ?? ''
}

function unwritable(path: string, problem: string): Error {
  return contractToolError('SETTEE_CONTRACT_UNWRITABLE', `${path} cannot be written: ${problem}`)
}
