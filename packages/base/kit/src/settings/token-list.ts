/** The value of `--token`: one token, or during a rotation several, as `NEW,OLD`. */
import { Secret } from './secret.ts'

/**
 * If any comma-separated part is shorter than this, the whole text counts as one token, because
 * such a short part could be guessed.
 */
const minTokenLength = 8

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
  readonly #fullText: Secret
  readonly #tokens: readonly Secret[]
  readonly #usedTokens = new Set<Secret>()

  constructor(written: Secret) {
    // A header cannot carry the line end that a file or `echo` leaves after a token.
    const fullText = new Secret(written.reveal().replace(/(?<=\S)[\r\n]{1,9}$/, ''))
    const parts = fullText
      .reveal()
      .split(',')
      .map((part) => part.trim())
    const isList = parts.length > 1 && parts.every(({ length }) => length >= minTokenLength)
    super(isList ? parts[0]! : fullText.reveal())
    this.#fullText = fullText
    this.#tokens = isList ? parts.map((part) => new Secret(part)) : [fullText]
  }

  /**
   * Earlier releases send the whole comma-separated text as their token, so that text is accepted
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
