/** The files that `docker build -f deploy/Dockerfile .` sends to the builder. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join, matchesGlob } from 'node:path'

export const root: string = join(import.meta.dirname, '../../../../..')

/** The lines of a file of the repository, without empty lines and `#` comments. */
export function readLines(path: string): string[] {
  const lines = readFileSync(join(root, path), 'utf8').split('\n')
  return lines.map((line) => line.trim()).filter((line) => /^[^#]/.test(line))
}

/** The files that Git tracks or would track. */
export function listFiles(...folders: readonly string[]): string[] {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ...folders]
  const paths = execFileSync('git', args, { cwd: root, encoding: 'utf8' }).split('\0')
  return paths.filter((path) => path !== '' && existsSync(join(root, path)))
}

const rules = readLines('.dockerignore')
const lastRules = new Map<string, number>()

/** The last rule that matches the path, or a folder above it, decides. */
export function isInContext(path: string): boolean {
  return rules[findLastRule(path)]?.startsWith('!') ?? true
}

function findLastRule(path: string): number {
  if (path === '') return -1
  if (!lastRules.has(path)) {
    // Docker's `*` also matches a leading dot.
    const withoutDots = (text: string): string => text.replaceAll(/(?<=^|\/)\./g, '_')
    const own = rules.findLastIndex((rule) =>
      matchesGlob(withoutDots(path), withoutDots(rule.replace(/^!/, ''))),
    )
    lastRules.set(path, Math.max(own, findLastRule(path.replace(/\/?[^/]*$/, ''))))
  }
  return lastRules.get(path)!
}
