/** Reads the Markdown files of the repository and the code blocks in them. */
import { globSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'

export const rootDirectory: string = join(import.meta.dirname, '..', '..', '..')

export interface Page {
  /** From the root of the repository, with forward slashes. */
  readonly path: string
  readonly text: string
}

export interface CodeBlock {
  readonly page: string
  /** The line of the opening fence, starting at 1. */
  readonly line: number
  readonly language: string
  readonly code: string
  /** The code in a comment `<!-- context: … -->` directly before the block. Readers do not see it. */
  readonly context: string
}

/**
 * Reads the files that match the patterns. The default is every page that a reader may open, except
 * those of the entry points, whose blocks are excerpts of the sources and not programs.
 */
export function readPages(
  patterns: readonly string[] = [
    '*.md',
    'docs/{.,*,zh/*}/*.md',
    'docs/reference/!(api)/*.md',
    '{packages,packages/*,examples,tools}/*/README.md',
    '{bench,deploy,interop,releases}/README.md',
  ],
  root: string = rootDirectory,
): Page[] {
  return globSync(patterns, { cwd: root })
    .map((path) => path.replaceAll(sep, '/'))
    .toSorted()
    .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }))
}

const fencedBlock = /(?:<!-- context:((?:(?!-->)[^])*)-->\s*?)?^( *)```(\w*).*\n([^]*?)^ *```/gm

export function findCodeBlocks({ path, text }: Page): CodeBlock[] {
  return Array.from(text.matchAll(fencedBlock), (match) => {
    const [whole, context = '', indent, language, body] = match
    const fenceOffset = match.index + whole.indexOf('```', context.length)
    return {
      page: path,
      line: text.slice(0, fenceOffset).split('\n').length,
      language: language!,
      code: body!.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
      context,
    }
  })
}
