/** The tier of a test file follows from its path, and each tier has one command. */
import { globSync } from 'node:fs'
import { sep } from 'node:path'
import { rootDirectory } from '../tool.ts'

export type Tier = 'unit' | 'system' | 'integration' | 'long'

export const tierCommands: Readonly<Record<Tier, string>> = {
  unit: 'npm test',
  system: 'npm run test:system',
  integration: 'npm run test:integration',
  long: 'npm run test:long',
}

/** A suffix of the file name takes precedence over a `test/` folder. */
export function tierOf(file: string): Tier {
  if (file.endsWith('.long.test.ts')) return 'long'
  if (file.endsWith('.integration.test.ts')) return 'integration'
  if (file.endsWith('.smoke.test.ts')) return 'unit'
  return file.endsWith('.system.test.ts') || /(^|\/)test\//.test(file) ? 'system' : 'unit'
}

/**
 * Files with the same result share processes, and with them what is costly to set up: the loaded and
 * optimized modules, or Chromium. The result is `unit`, `browser` or the folder of a package,
 * and undefined for a file that gets its own process.
 */
export function sharedProcessOf(file: string, text: string): string | undefined {
  const tier = tierOf(file)
  if (tier === 'long' || file.endsWith('.smoke.test.ts')) return undefined
  if (/^\/\/ Needs its own process: /m.test(text)) return undefined
  if (tier === 'unit') return 'unit'
  if (file.includes('/test/browser/')) return 'browser'
  return /^(packages\/[^/]+\/)?[^/]+/.exec(file)![0]
}

/** The test files of all tiers, relative to the root of the repository. */
export function findTestFiles(): string[] {
  const patterns = [
    '{packages/*,examples}/*/{src,test,web,sim}/**/*.test.ts',
    '{bench,interop,releases,scripts,tools}/**/*.test.ts',
  ]
  return globSync(patterns, { cwd: rootDirectory, exclude: ['**/node_modules', '**/target'] })
    .map((file) => file.replaceAll(sep, '/'))
    .toSorted()
}

export interface Selection {
  readonly files: readonly string[]
  /** One message for each word that selects no file. */
  readonly problems: readonly string[]
}

/**
 * The files of `tier` whose path contains one of `words`, or all of them without words. For
 * `npm test`, a word that matches no unit test selects system tests, which need nothing more.
 */
export function selectFiles(
  all: readonly string[],
  tier: Tier,
  words: readonly string[],
): Selection {
  if (words.length === 0) return { files: filesOf(all, tier), problems: [] }
  const selected = new Set<string>()
  const problems: string[] = []
  for (const word of words) {
    const matches = all.filter((file) => file.includes(word))
    let files = filesOf(matches, tier)
    if (files.length === 0 && tier === 'unit') files = filesOf(matches, 'system')
    for (const file of files) selected.add(file)
    if (files.length === 0) problems.push(describeMiss(word, matches))
  }
  return { files: all.filter((file) => selected.has(file)), problems }
}

function filesOf(files: readonly string[], tier: Tier): string[] {
  return files.filter((file) => tierOf(file) === tier)
}

function describeMiss(word: string, matches: readonly string[]): string {
  if (matches.length === 0) return `no test file matches "${word}"`
  const commands = new Set(matches.map((file) => `"${tierCommands[tierOf(file)]} -- ${word}"`))
  return `"${word}" matches only files of another tier; run ${[...commands].join(' or ')}`
}
