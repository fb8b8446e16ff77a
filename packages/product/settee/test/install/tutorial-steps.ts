/**
 * Reads the tutorial as a list of steps. A comment `<!-- tutorial: … -->` in the page tells the test
 * what the prose tells the reader. A `text` block is the output of the `sh` block before it.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './project.ts'

export interface CommandStep {
  /** `start` leaves its command running, and `run` waits for the end of each command. */
  readonly kind: 'run' | 'start'
  readonly commands: readonly string[]
  output?: string
}

export type Step =
  | CommandStep
  | { readonly kind: 'write' | 'excerpt'; readonly path: string; readonly text: string }
  | { readonly kind: 'patch' | 'sql' | 'printed'; readonly text: string }
  | { readonly kind: 'interrupt' | 'restart' }

const commentOrBlock =
  /^<!-- tutorial: (Ctrl-C|restart) -->|^(?:<!-- tutorial: (.*) -->\n\n)?```(\w+)\n([^]*?)^```/gm

export function readSteps(page: string = 'docs/start/tutorial.md'): Step[] {
  const steps: Step[] = []
  const matches = readFileSync(join(root, page), 'utf8').matchAll(commentOrBlock)
  for (const [, action, note, language, text] of matches) {
    const previous = steps.at(-1)
    if (action !== undefined) steps.push({ kind: action === 'restart' ? 'restart' : 'interrupt' })
    else if (language !== 'text' || note !== undefined) steps.push(toStep(language!, text!, note))
    else if (previous !== undefined && 'commands' in previous) previous.output = text!
    else throw new Error(`${page} shows an output without a command:\n${text}`)
  }
  return steps
}

function toStep(language: string, text: string, note: string | undefined): Step {
  if (note === 'printed by the running command') return { kind: 'printed', text }
  if (note?.startsWith('excerpt of ')) {
    return { kind: 'excerpt', path: note.slice('excerpt of '.length), text }
  }
  if (language === 'sh') {
    const commands = text.replaceAll('\\\n', '').trim().split('\n')
    return { kind: note === 'keeps running' ? 'start' : 'run', commands }
  }
  if (language === 'diff') return { kind: 'patch', text }
  if (language === 'sql') return { kind: 'sql', text }
  const [, path, code] = /^\/\/ (\S+)\n([^]*)/.exec(text) ?? []
  if (path === undefined) throw new Error(`this block of the tutorial names no file:\n${text}`)
  return { kind: 'write', path, text: `// ${path}\n${code}` }
}

/** Whether `actual` is the output that the page shows. White space is ignored, and `…` is any text. */
export function isShownOutput(shown: string, actual: string): boolean {
  const parts = withoutSpace(shown).split('…')
  const pattern = parts.map((part) => RegExp.escape(part)).join('.*')
  return new RegExp(`^${pattern}$`).test(withoutSpace(actual))
}

export function withoutSpace(text: string): string {
  return text.replaceAll(/\s/g, '')
}
