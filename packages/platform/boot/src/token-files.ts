/** Reads the tokens of a process from files, and reads them again when they change. */
import {
  isServiceToken,
  messageOf,
  readTextFile,
  replaceTokens,
  Secret,
  serviceTokenPrefix,
  systemClock,
  TokenList,
  type Logger,
} from '@settee/kit/internal'
import { FileWatch } from '@settee/kit/internal/file-watch'
import type { Incident } from './api.ts'
import { badOption } from './errors.ts'
import { defineModule, type Module } from './module.ts'
import type { TokenConfig, Tokens } from './token-settings.ts'

/** A change is taken when the file has then stayed the same for this time. */
const checkEveryMs = 200
const maxTokenLength = 4096
const serviceTokenLength = serviceTokenPrefix.length + 43

/**
 * Returns the value of `--KEY` or of `--KEY-file`, for a command that reads it only once.
 * @throws SETTEE_BOOT_BAD_OPTION if both are given, or the file has no token.
 */
export function readToken(config: TokenConfig, key: keyof Tokens = 'token'): TokenList {
  const [value = new Secret(''), path] = [config[key], config[`${key}-file`]]
  if (!path) return new TokenList(value)
  if (!value.isEmpty) throw bothSetError(key)
  return new TokenList(readTokenFile(key, path))
}

/** Names the variables too, because one of the two is usually left over in the environment. */
function bothSetError(key: keyof Tokens): Error {
  const variable = key === 'token' ? 'SETTEE_TOKEN' : 'SETTEE_METRICS_TOKEN'
  return badOption(
    `--${key} (${variable}) and --${key}-file (${variable}_FILE) are both set; remove one`,
  )
}

function readTokenFile(key: keyof Tokens, path: string): Secret {
  let text: string
  try {
    text = readTextFile(path).trim()
  } catch (error) {
    throw badOption(`--${key}-file: ${messageOf(error)}`)
  }
  const problem = findProblem(text)
  if (problem !== undefined) throw badOption(`--${key}-file: ${path} ${problem}`)
  return new Secret(text)
}

function findProblem(text: string): string | undefined {
  if (text === '') return 'is empty'
  if (/^(null|undefined|<nil>|<no value>)$/.test(text)) return `holds "${text}" in place of a token`
  if (text.length > maxTokenLength) return `has more than ${maxTokenLength} characters`
  if (/\p{Cc}/u.test(text)) return 'must have one line; write several tokens as NEW,OLD'
  const isCut = (one: string) => isServiceToken(one) && one.length !== serviceTokenLength
  if (text.split(/\s*,\s*/).some(isCut)) return "holds a service's token of the wrong length"
  return undefined
}

/** One token that comes from a file. */
export class TokenFile {
  /** Why the current content is not used; undefined if it is. */
  problem: { readonly text: string; readonly since: number } | undefined
  readonly key: keyof Tokens
  readonly #path: string
  readonly #take: (text: Secret) => void
  readonly #watch: FileWatch

  /** Reads the file. @param take receives each content, and may refuse it by throwing. */
  constructor(key: keyof Tokens, path: string, take: (text: Secret) => void) {
    this.key = key
    this.#path = path
    this.#take = take
    this.#watch = new FileWatch(() => badOption(`--${key}-file: ${path} changed while it was read`))
    this.#read()
  }

  /** Returns a function that stops following the file. */
  follow(log: Logger): () => void {
    // A file changes in real time, whichever clock the application has.
    return this.#watch.start(systemClock, checkEveryMs, () => {
      try {
        // After a failure here, the watch reports the change again, so the reading is repeated.
        readTokenFile(this.key, this.#path)
        this.#read()
        this.problem = undefined
        log.info(`--${this.key}-file was read again`)
      } catch (error) {
        const text = messageOf(error)
        if (text === this.problem?.text) return
        this.problem = { text, since: systemClock.now() }
        log.warn(describeProblem(text))
      }
    })
  }

  #read(): void {
    this.#take(
      this.#watch.track((onPath) => (onPath(this.#path), readTokenFile(this.key, this.#path))),
    )
  }
}

function describeProblem(problem: string): string {
  return `${problem}; the former token stays in use`
}

/**
 * Fills `tokens` from their files. Returns the module that follows the files.
 * @param check throws if a combination of tokens must not be used.
 */
export function followTokenFiles(
  config: TokenConfig,
  tokens: Tokens,
  check: (tokens: Tokens) => void,
): Module {
  const files = (['token', 'metrics-token'] as const).flatMap((key) => {
    const path = config[`${key}-file`]
    if (!path) return []
    if (!tokens[key].isEmpty) throw bothSetError(key)
    return new TokenFile(key, path, (text) => {
      check({ ...tokens, [key]: new TokenList(text) })
      replaceTokens(tokens[key], text)
    })
  })
  return defineModule({
    name: 'token-files',
    summary: 'Reads changed tokens.',
    create(ctx) {
      let stops: readonly (() => void)[] = []
      return {
        start: async () => void (stops = files.map((file) => file.follow(ctx.log))),
        stop: async () => stops.forEach((stop) => stop()),
        incidents: () => files.flatMap(listIncidents),
      }
    },
  })
}

function listIncidents({ key, problem }: TokenFile): Omit<Incident, 'module'>[] {
  if (problem === undefined) return []
  const [{ text, since }, message] = [problem, describeProblem(problem.text)]
  return [{ id: key, kind: 'tokenFile', message, values: { problem: text }, since, page: '/' }]
}
