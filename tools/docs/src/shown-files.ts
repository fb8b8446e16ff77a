/** A code block after `<!-- file: PATH -->` is a copy of that file of the repository. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { readPages, rootDirectory } from './pages.ts'

const shownFile = /^(<!-- file: (\S+) -->\n\n```\w+\n)[^]*?^```/gm

/** Returns the pages that show files, by path, with today's content of those files. */
export function renderShownFiles(): Map<string, string> {
  const pages = readPages().filter(({ text }) => text.includes('<!-- file: '))
  const copy = (_block: string, head: string, path: string): string =>
    `${head}${readFileSync(join(rootDirectory, path), 'utf8')}\`\`\``
  return new Map(pages.map(({ path, text }) => [path, text.replaceAll(shownFile, copy)]))
}
