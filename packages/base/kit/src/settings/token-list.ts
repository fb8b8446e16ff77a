/** The value of `--token`: one token, or during a rotation several, as `NEW,OLD`. */
import { Secret } from './secret.ts'

/**
 * If any comma-separated part is shorter than this, the whole text counts as one token, because
 * such a short part could be guessed.
 */
const minTokenLength = 8

/** Gives the functions below the private members of a list, so that its public type lacks them. */
let privateMembers: {
  replace(list: TokenList, written: Secret): void
  listenersOf(list: TokenList): Set<() => void>
}

/**
 * A process sends the first token of its list, and accepts each of them.
 *
 * ```ts
 * const tokens = new TokenList(new Secret('the-new-token,the-old-token'))
 * tokens.reveal() // 'the-new-token'
 * tokens.matches('the-old-token') // true
 * ```
 */
export class TokenList extends Secret {
  #fullText = new Secret('')
  #tokens: readonly Secret[] = []
  readonly #usedTokens = new Set<Secret>()
  readonly #listeners = new Set<() => void>()

  static {
    privateMembers = {
      replace: (list, written) => list.#replace(written),
      listenersOf: (list) => list.#listeners,
    }
  }

  constructor(written: Secret) {
    super('')
    this.#replace(written)
  }

  #replace(written: Secret): void {
    // A header cannot carry the line end that a file or `echo` leaves after a token.
    const fullText = new Secret(written.reveal().replace(/(?<=\S)[\r\n]{1,9}$/, ''))
    const parts = fullText
      .reveal()
      .split(',')
      .map((part) => part.trim())
    const isList = parts.length > 1 && parts.every(({ length }) => length >= minTokenLength)
    this.#fullText = fullText
    this.#tokens = isList ? parts.map((part) => new Secret(part)) : [fullText]
    // A copy, because a listener may add another.
    for (const listener of Array.from(this.#listeners)) listener()
  }

  override reveal(): string {
    return this.#tokens[0]!.reveal()
  }

  override get isEmpty(): boolean {
    return this.#fullText.isEmpty
  }

  /**
   * A client that does not split its token sends the whole comma-separated text, so that text is accepted
   * too. It is the last entry.
   */
  override get accepted(): readonly Secret[] {
    return this.#tokens.length > 1 ? [...this.#tokens, this.#fullText] : this.#tokens
  }

  get tokens(): readonly Secret[] {
    return this.#tokens
  }

  override matches(candidate: string): boolean {
    const token = this.accepted.find((one) => one.matches(candidate))
    if (token !== undefined) this.#usedTokens.add(token)
    return token !== undefined
  }

  /** Returns the tokens that clients have presented since the last call. */
  takeUsed(): readonly Secret[] {
    const usedTokens = [...this.#usedTokens]
    this.#usedTokens.clear()
    return usedTokens
  }
}

/** Gives `list` new tokens, such as the new content of `--token-file`, and notifies its listeners. */
export function replaceTokens(list: TokenList, written: Secret): void {
  privateMembers.replace(list, written)
}

/** Calls `listener` after each {@link replaceTokens}. Returns a function that ends this. */
export function onTokensChange(list: TokenList, listener: () => void): () => void {
  const listeners = privateMembers.listenersOf(list)
  listeners.add(listener)
  return () => void listeners.delete(listener)
}

/**
 * Calls `listener` when the process has another token to send. A client then identifies its open
 * connection again, so that the old token can be revoked. Returns a function that ends this.
 */
export function onNewToken(token: Secret, listener: () => void): () => void {
  if (!(token instanceof TokenList)) return () => {}
  let sentToken = token.reveal()
  return onTokensChange(token, () => {
    if (token.reveal() === sentToken) return
    sentToken = token.reveal()
    listener()
  })
}
