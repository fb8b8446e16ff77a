/**
 * Reads the words of SQL or PL/pgSQL source to tell whether it can write. It does not parse, so it
 * errs on the side of a larger effect.
 */
import { readAssignments, type Assignments } from './assignments.ts'

/** What code does to tables. A larger number includes the smaller ones. */
export const Effect = {
  /** It calls only functions that cannot write. */
  none: 0,
  /** It calls a volatile function of the user, in whose source no write was found. */
  reads: 1,
  /** It has dynamic SQL, or is in a language that AT mode does not read. */
  unknown: 2,
  writes: 3,
} as const
export type Effect = (typeof Effect)[keyof typeof Effect]

export function maxEffect(effects: readonly Effect[]): Effect {
  return effects.reduce((max, effect) => (effect > max ? effect : max), Effect.none)
}

export interface SourceFacts extends Assignments {
  /** The effect of its own statements, without that of the functions that it calls. */
  readonly effect: Effect
  /** All identifiers. Any of them may name a view. */
  readonly names: ReadonlySet<string>
  readonly calledNames: ReadonlySet<string>
  /** The tables and views that its own statements write. */
  readonly writtenNames: ReadonlySet<string>
  readonly operators: ReadonlySet<string>
  readonly locksRows: boolean
  /** The strings that may be names of custom settings. */
  readonly settings: readonly string[]
  /** Whether it raises errors, or depends on other rows or on settings. */
  readonly mayFail: boolean
  /** Whether it can make the server skip a row, if it is a BEFORE trigger. */
  readonly maySkipRow: boolean
}

const tokenPattern =
  /--[^\n]*|\/\*[^]*?\*\/|e'(?:[^'\\]|\\[^]|'')*'|'(?:[^']|'')*'|(\$(?:[a-z_]\w*)?\$)[^]*?\1|"(?:[^"]|"")+"|[\w\u0080-\uffff][\w$\u0080-\uffff]*|:=|\S/gi
const writeWords =
  /\b(?:insert\s+into|delete\s+from|merge\s+into|(?<!\. )truncate|(?<!\. |for |key )update\s)/i
const unknownWords =
  /(?<!\. )\b(?:execute|do|create|alter|drop|refresh|copy|grant|revoke|comment on)\b/
const failingWords =
  /\b(?:raise(?! (?:debug|log|info|notice|warning))|assert|current_setting|(?<!distinct )from)\b/
const operatorPattern = /[-+*/<>=~!@#%^&|`?]+/g
const instant = /^'(?:1 ?)?(?:ms|us|(?:milli|micro)?seconds?)'$/i
const writeStart =
  /(?:^| )(?:(?:insert|merge) into|delete from|update|truncate(?: table)?)(?: only)?(?: \S+ \.)?$/
const settingName = /^'[a-z_]\w*(?:\.[a-z_]\w*)+'$/i

export function readSource(source: string): SourceFacts {
  const allTokens = source.match(tokenPattern) ?? []
  const tokens = allTokens.filter((token) => !/^(?:--|\/\*)/.test(token))
  const words = tokens.map((token) => (/^(?:e?'|"|\$.)/i.test(token) ? '?' : token.toLowerCase()))
  const names = tokens.map(nameOf)
  const code = words.join(' ')
  const select = (test: (i: number) => boolean): string[] =>
    names.flatMap((name, i) => (name !== undefined && test(i) ? [name] : []))
  // The pattern ends a nested comment too early, and may then take code for a string.
  const hasNestedComment = allTokens.some((token) => /^\/\*[^]*\/\*/.test(token))
  const isUnknown = hasNestedComment || unknownWords.test(code)
  const writes = writeWords.test(code) || (isUnknown && writeWords.test(tokens.join(' ')))
  return {
    effect: writes ? Effect.writes : isUnknown ? Effect.unknown : Effect.none,
    names: new Set(select(() => true)),
    calledNames: new Set(select((i) => words[i + 1] === '(')),
    writtenNames: new Set(select((i) => isWriteTarget(words, i))),
    operators: new Set(source.match(operatorPattern)),
    ...readAssignments(
      words.map((word, i) => ({
        word: instant.test(tokens[i]!) ? 'instant' : word,
        name: names[i],
      })),
    ),
    locksRows: /\bfor (?:no )?(?:key )?(?:update|share)\b/.test(code),
    // The name of a sequence in nextval('public.t_id_seq'::regclass) looks the same.
    settings: tokens.flatMap((token, i) =>
      settingName.test(token) && words[i + 3] !== 'regclass' ? [token.slice(1, -1)] : [],
    ),
    mayFail: failingWords.test(code),
    maySkipRow: /\breturn (?!_?new ;)/.test(code),
  }
}

function isWriteTarget(words: readonly string[], index: number): boolean {
  return writeStart.test(words.slice(Math.max(index - 5, 0), index).join(' '))
}

function nameOf(token: string): string | undefined {
  if (token.startsWith('"')) return token.slice(1, -1).replaceAll('""', '"')
  if (!/^[a-z_\u0080-\uffff][^']*$/i.test(token)) return undefined
  return token.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase())
}
