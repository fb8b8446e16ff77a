/**
 * Carries the messages over Bolt. The class name identifies the message, the content is JSON, and
 * both requests and responses are validated.
 */
import {
  BoltCall,
  BoltPeer,
  createRequestTemplate,
  createResponseTemplate,
  jsonCodec as codec,
  responseStatus,
  type BoltFrame,
  type BoltPeerOptions,
  type RequestTemplate,
} from '@settee/bolt/internal'
import { messageOf } from '@settee/kit/internal'
import * as v from 'valibot'
import { isTokenRefusal, refused, tokenRefused } from '../errors.ts'
import { messages, type MessageHandlers, type Kind, type Link } from './messages.ts'
import type { Request, Response } from './messages.ts'

const classNamePrefix = 'settee.config.'
const requestTemplates = new Map(
  Object.keys(messages).map((kind) => [
    kind,
    createRequestTemplate({ codec, className: classNamePrefix + kind }),
  ]),
)
const answer = createResponseTemplate({ codec, className: `${classNamePrefix}answer` })
const wrongTokenClass = `${classNamePrefix}wrongToken`
const wrongToken = createResponseTemplate({ codec, className: wrongTokenClass })

export class BoltLink implements Link {
  readonly peer: BoltPeer
  readonly #handlers: MessageHandlers

  constructor(options: BoltPeerOptions, handlers: MessageHandlers) {
    this.#handlers = handlers
    this.peer = new BoltPeer({ onRequest: (frame) => void this.#handleRequest(frame), ...options })
  }

  request<K extends Kind>(kind: K, request: Request<K>): Promise<Response<K>> {
    const pendingRequest = new PendingRequest(kind, request)
    this.peer.call(pendingRequest)
    return pendingRequest.response.promise as Promise<Response<K>>
  }

  close(reason: string): void {
    this.peer.close(refused(reason))
  }

  async #handleRequest(frame: BoltFrame): Promise<void> {
    const { requestId, className } = frame
    const kind = className.slice(classNamePrefix.length) as Kind
    try {
      if (!requestTemplates.has(kind) || !this.#handlers[kind])
        throw refused(`unknown message type "${className}"`)
      const content = await this.#handlers[kind](
        decodeContent(frame, messages[kind].request) as never,
      )
      this.#sendResponse(requestId, responseStatus.SUCCESS, content)
    } catch (error) {
      this.#sendResponse(
        requestId,
        responseStatus.SERVER_EXCEPTION,
        messageOf(error).slice(0, 1000),
        isTokenRefusal(error) ? wrongToken : answer,
      )
    }
  }

  #sendResponse(requestId: number, status: number, content: unknown, template = answer): void {
    if (!this.peer.connection.isOpen) return
    this.peer.answer({ requestId, template, status, content, writeHeaders() {} })
  }
}

class PendingRequest extends BoltCall {
  readonly timeoutMs = 5000
  readonly response = Promise.withResolvers<unknown>()
  readonly onFailure = this.response.reject
  readonly template: RequestTemplate
  readonly content: unknown
  readonly #kind: Kind

  constructor(kind: Kind, content: unknown) {
    super()
    this.#kind = kind
    this.template = requestTemplates.get(kind)!
    this.content = content
  }

  onAnswer(frame: BoltFrame): void {
    if (frame.status !== responseStatus.SUCCESS) {
      const message = String(decodeContent(frame, v.string()))
      throw frame.className === wrongTokenClass ? tokenRefused(message) : refused(message)
    }
    this.response.resolve(decodeContent(frame, messages[this.#kind].response))
  }
}

function decodeContent(
  { bytes, contentStart, contentEnd }: BoltFrame,
  schema: v.GenericSchema,
): unknown {
  const { issues, output } = v.safeParse(schema, codec.decode(bytes, contentStart, contentEnd))
  if (issues === undefined) return output
  // The message omits the value, which may be a secret.
  throw refused(`${v.getDotPath(issues[0]) ?? 'the message'} must be ${issues[0].expected}`)
}
