/**
 * What each implementation offers: the service `interop.Echo` and a caller of it. All its messages
 * are `google.protobuf.StringValue`.
 *
 *     Unary   answers the text                  Join   answers all texts, joined by spaces
 *     Split   answers each word of the text     Each   answers each text
 *
 * The answer is the text itself, except for these texts:
 *
 *     fail:N     ends the call with status N and the message of {@link failureMessage}
 *     hang       records the event `hanging`, waits for the end of the call, and records `ended`
 *     deadline   answers the remaining time in ms
 *     meta:NAME  answers that metadata, in hex if the name ends with `-bin`
 */
import type { Tls } from '../../../../packages/calls/rpc/test/support/tls.ts'

export const failureMessage = '没有 100%'

export type MethodName = 'Unary' | 'Split' | 'Join' | 'Each'

export type CallPlan = {
  readonly address: string
  readonly method: MethodName | 'Missing'
  readonly texts: readonly string[]
  readonly timeoutMs?: number
  /** The values of names that end with `-bin` are in hex. */
  readonly metadata?: Readonly<Record<string, string>>
  readonly isCompressed?: boolean
  readonly tls?: Tls
  /** Whether the provider will refuse the connection, so that the caller need not wait for it. */
  readonly isRefused?: boolean
}

export interface Outcome {
  readonly texts: readonly string[]
  /** The name of the status, such as `OK`. */
  readonly status: string
  readonly message: string
}

export interface Peer {
  /** Starts a server on a free port of 127.0.0.1, and returns its address. */
  serve(tls?: Tls): Promise<string>
  call(plan: CallPlan): Promise<Outcome>
  /** Cancels the newest call. */
  cancel(): Promise<void>
  /** Returns the events of the peer's servers, oldest first. */
  listEvents(): Promise<readonly string[]>
  stop(): Promise<void>
}

/** Returns the answer of `Join`. */
export async function joinTexts(texts: AsyncIterable<string>): Promise<string> {
  const all: string[] = []
  for await (const text of texts) all.push(text)
  return all.join(' ')
}
