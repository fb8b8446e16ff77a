/**
 * Defines the protocols of Settee's own services. A request is a Bolt call whose class name selects
 * the exchange and whose content is encoded with the fields of `kit`. A call may be retried when
 * its response is lost.
 *
 *     Caller                                        server
 *       | hello: token, client, release  ---------->  |  closes the former connection of that client
 *       | request  -------------------------------->  |
 *       | <---------  response, or code and message   |
 */
import { randomBytes } from 'node:crypto'
import { hostname } from 'node:os'
import { defineErrors, SetteeError, type ErrorSpec } from '@settee/kit/internal'
import { struct, text, type Field } from '@settee/kit/internal/fields'
import { ByteReader } from '@settee/wire/internal'
import { codecId } from '../codec-id.ts'
import type { ContentCodec } from '../content-codec.ts'
import { createRequestTemplate, createResponseTemplate } from '../template.ts'
import type { RequestTemplate, ResponseTemplate } from '../template.ts'
import { accessDeniedCode } from './access.ts'

/** One kind of request, with its response. */
export interface Exchange<Request = never, Response = unknown> {
  readonly request: RequestTemplate
  readonly response: ResponseTemplate
  /** Exists only so that the compiler can infer the request and response types. It is never set. */
  readonly types?: (request: Request) => Response
}

/** The exchanges of a protocol, keyed by class name. */
export type Exchanges = Readonly<Record<string, Exchange>>

/** The suffixes of the error codes that the server and the caller raise themselves. */
type ErrorKind =
  | 'BAD_OPTION'
  | 'BUSY'
  | 'CLOSED'
  | 'REFUSED'
  | 'TOO_LARGE'
  | 'UNCONFIRMED'
  | 'UNREACHABLE'

export interface ProtocolOptions<ExchangeMap extends Exchanges, Prefix extends string> {
  /** The server's name in messages, such as `the queue`. */
  readonly server: string
  readonly exchanges: ExchangeMap
  readonly maxFrameBytes: number
  /** A caller sends no further bulk call while this many bytes of bulk calls are in flight. */
  readonly windowBytes: number
  /** The service's error table, so that its users see only its codes. */
  readonly errors: Readonly<Record<`${NoInfer<Prefix>}${ErrorKind}`, ErrorSpec>>
  /** Such as `SETTEE_MQ_`. */
  readonly codePrefix: Prefix
}

/** The definition that the server and the caller share. */
export interface Protocol<ExchangeMap extends Exchanges = Exchanges> extends Omit<
  ProtocolOptions<ExchangeMap, string>,
  'errors'
> {
  error(kind: ErrorKind, message: string, details?: Details, cause?: unknown): SetteeError
  /**
   * Converts a refusal from the server to an error. A code that is not in the error table becomes
   * REFUSED, except for SETTEE_ACCESS_DENIED.
   */
  errorOf(refusal: Refusal): SetteeError
}

type Details = SetteeError['details']

export interface Refusal {
  readonly code: string
  readonly message: string
  /** They distinguish the causes of REFUSED and FULL. */
  readonly details?: Details | undefined
}

const reader = new ByteReader()

/** The response to a hello. It has no bytes without a greeting. */
const helloResponse: Field<{ readonly greeting?: string | undefined }> = {
  write: (writer, value) => value?.greeting && text.write(writer, value.greeting),
  read: () => (reader.remaining === 0 ? {} : { greeting: text.read(reader) }),
}

/** Release 0.4.0 neither sends nor reads it. */
const clientRelease: Field<string | undefined> = {
  write: (writer, value) => value && text.write(writer, value),
  read: () => (reader.remaining === 0 ? undefined : text.read(reader)),
}

/** The first call on a connection. */
export const hello = exchange(
  'hello',
  struct({ token: text, client: text, release: clientRelease }),
  helloResponse,
)

/** Empty details have no bytes. */
const refusalDetails: Field<Details | undefined> = {
  write(writer, details = {}) {
    if (Object.keys(details).length > 0) text.write(writer, JSON.stringify(details))
  },
  read: () => (reader.remaining === 0 ? undefined : (JSON.parse(text.read(reader)) as Details)),
}

/** The response for any status other than success. */
export const refusal = createResponseTemplate({
  codec: createFieldCodec(struct({ code: text, message: text, details: refusalDetails })),
  className: '',
})

/** Declares a protocol, for `createExchangeListener` and `Caller`. */
export function defineProtocol<ExchangeMap extends Exchanges, Prefix extends string>({
  errors,
  ...rest
}: ProtocolOptions<ExchangeMap, Prefix>): Protocol<ExchangeMap> {
  const create = defineErrors<Readonly<Record<string, ErrorSpec>>>(errors)
  const error: Protocol['error'] = (kind, message, details = {}, cause) =>
    create(rest.codePrefix + kind, message, { details, cause })
  return {
    ...rest,
    error,
    errorOf({ code, message, details = {} }) {
      if (code === accessDeniedCode) return new SetteeError(code, false, message, { status: 403 })
      return Object.hasOwn(errors, code)
        ? create(code, message, { details })
        : error('REFUSED', message)
    },
  }
}

/**
 * Creates a new id `NAME@HOST/RANDOM`, which identifies a client to the server and to operators.
 */
export function clientIdOf(appName: string): string {
  // The random part does not come from a seeded generator, because two processes with the same seed
  // need different ids.
  return `${appName.slice(0, 64)}@${hostname().slice(0, 64)}/${randomBytes(4).toString('hex')}`
}

/** @param className the exchange's key in its protocol. */
export function exchange<Request, Response>(
  className: string,
  request: Field<Request>,
  response: Field<Response>,
): Exchange<Request, Response> {
  return {
    request: createRequestTemplate({ codec: createFieldCodec(request), className }),
    response: createResponseTemplate({ codec: createFieldCodec(response), className: '' }),
  }
}

/** Decoded bodies are views into the received chunk, which the connection never overwrites. */
function createFieldCodec<Value>(field: Field<Value>): ContentCodec {
  return {
    id: codecId.setteeFields,
    encode: (writer, value) => field.write(writer, value as Value),
    decode(bytes, start, end) {
      if (reader.chunk !== bytes) reader.load(bytes)
      reader.enter(start, end)
      return field.read(reader)
    },
  }
}
