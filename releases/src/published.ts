/** Reads from the changelog and releases/README.md which releases are published, and their commits. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { currentVersion, rootDirectory } from './releases.ts'

export interface Changelog {
  /** The names of the published releases, the newest first. */
  readonly published: readonly string[]
  readonly inDevelopment: readonly string[]
}

const developmentNote = 'not yet released'

/** A heading is `## 0.2.0`, `## 0.1.0 (COMMIT)` or `## 0.3.0 (not yet released)`. */
export function parseChangelog(text: string): Changelog {
  const [published, inDevelopment]: [string[], string[]] = [[], []]
  for (const [, version, note = ''] of text.matchAll(/^## (\d\S*)(?: \((.*)\))?/gm)) {
    if (note === developmentNote) inDevelopment.push(version!)
    else published.push(/^[0-9a-f]{7,40}$/.test(note) ? note : version!)
  }
  return { published, inDevelopment }
}

export function readChangelog(): Changelog {
  return parseChangelog(readFileSync(join(rootDirectory, 'CHANGELOG.md'), 'utf8'))
}

/** Only the snapshot of a version in development may be written from the working tree. */
export function isInDevelopment(version: string, changelog: Changelog): boolean {
  return changelog.inDevelopment.includes(version) && !changelog.published.includes(version)
}

/** The rows of the table of releases. The commit of the newest release may be unknown. */
export function readReleaseCommits(): Map<string, string | undefined> {
  const readme = readFileSync(join(rootDirectory, 'releases', 'README.md'), 'utf8')
  const rows = readme.matchAll(/\]\(fixtures\/([^)]+)\) *\| *(?:`([0-9a-f]+)`)?/g)
  return new Map(Array.from(rows, ([, release, commit]) => [release!, commit]))
}

/** The release that can run beside the working tree, and whose programs must keep working. */
export function readLastRelease(): { readonly name: string; readonly commit: string } {
  const [name, commit] = [...readReleaseCommits()].find(([one]) => one !== currentVersion())!
  return { name, commit: commit! }
}
