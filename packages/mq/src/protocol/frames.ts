/**
 * Our own protocol: calls on Bolt, whose class name says which, with the content in fields.ts.
 * A connection begins with `hello`. Each call may be made again when its answer is lost.
 */
import { codecId, createRequestTemplate, createResponseTemplate } from '@settee/bolt'
import type { ContentCodec, RequestTemplate, ResponseTemplate } from '@settee/bolt'
import { taskOutcomeKinds } from '@settee/kit'
import { flag, list, oneOf, struct, text, uint, type Field } from '@settee/kit/fields'
import { ByteReader } from '@settee/wire'
import { maxReceiveCount } from './engine.ts'
import { envelope, maxBodyBytes, maxPropertyBytes } from './message.ts'

export const maxFrameBytes = maxBodyBytes + 2 ** 17
/** A client sends no further message while bodies of this size wait for their answers. */
export const sendWindowBytes = 2 * maxBodyBytes

export interface Exchange<Request, Response> {
  readonly request: RequestTemplate
  readonly response: ResponseTemplate
  /** Carries the types; never set. */
  readonly types?: (request: Request) => Response
}

const reader = new ByteReader()
const nothing = struct({})
const subscription = { topic: text, group: text }
const delivery = struct({
  message: envelope,
  offset: uint,
  storedAt: uint,
  attempt: uint,
  receipt: text,
})

export const exchanges = {
  /** `client` is the same on each connection of a process, and that of no other. */
  hello: exchange('hello', struct({ token: text, client: text }), nothing),
  send: exchange('send', envelope, struct({ offset: uint, recallHandle: text })),
  recall: exchange('recall', struct({ topic: text, recallHandle: text }), flag),
  receive: exchange(
    'receive',
    struct({
      ...subscription,
      tags: list(text, maxPropertyBytes),
      maxAttempts: uint,
      startsAtEnd: flag,
      maxCount: uint,
      leaseMs: uint,
      waitMs: uint,
    }),
    list(delivery, maxReceiveCount),
  ),
  /** Has the receives of this connection answered now. */
  interrupt: exchange('interrupt', nothing, nothing),
  settle: exchange(
    'settle',
    struct({
      ...subscription,
      receipt: text,
      kind: oneOf(taskOutcomeKinds),
      afterMs: uint,
      reason: text,
    }),
    nothing,
  ),
}

/** What serves them. */
export type Answerer = {
  readonly [Name in keyof typeof exchanges]: (typeof exchanges)[Name] extends Exchange<
    infer Request,
    infer Response
  >
    ? (request: Request) => Promise<Response | void>
    : never
}

export interface Refusal {
  readonly code: string
  readonly message: string
}

/** The answer with any status but success. */
export const refusal = createResponseTemplate({
  codec: codecOf<Refusal>(struct({ code: text, message: text })),
  className: '',
})

function exchange<Request, Response>(
  className: string,
  request: Field<Request>,
  response: Field<Response>,
): Exchange<Request, Response> {
  return {
    request: createRequestTemplate({ codec: codecOf(request), className }),
    response: createResponseTemplate({ codec: codecOf(response), className: '' }),
  }
}

/** Bodies stay views of what was received, which a connection never writes to again. */
function codecOf<Value>(field: Field<Value>): ContentCodec {
  return {
    id: codecId.setteeQueue,
    encode: (writer, value) => field.write(writer, value as Value),
    decode(bytes, start, end) {
      if (reader.chunk !== bytes) reader.load(bytes)
      reader.enter(start, end)
      return field.read(reader)
    },
  }
}
