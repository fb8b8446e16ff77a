/**
 * Sends the action of one open dialog. Each request carries an id, so that it happens once, and the
 * values that its subject had when the dialog opened, so that it happens to what the operator saw.
 */
import { subjectOf, type Subject } from '@settee/boot/internal/api'
import { useQueryClient, type QueryClient } from '@tanstack/react-query'
import { useEffect, useRef, useState } from 'react'
import type { Fields } from '../address.ts'
import { addressOf, ApiError, ask, change, type Reason } from './api.ts'
import type { Api } from './module-api.ts'

interface Callbacks {
  /** Receives the response of the last request; undefined if the server no longer has it. */
  readonly onDone: (response: unknown) => void
  readonly onError: (error: Error) => void
}

export interface ActionState {
  /** Has no effect while the action runs, or after it has succeeded. */
  readonly send: (reason: Reason, callbacks: Callbacks) => void
  /** Present after a conflict. The operator calls it to act on the current values. */
  readonly review: (() => void) | undefined
  readonly isPending: boolean
  readonly error: Error | null
}

type NextRequest = (response: unknown, request: Fields) => Fields | undefined

/**
 * With several requests, each is sent even if another is refused.
 * @param nextRequest returns the request that follows a response, for an action with pages.
 */
export function useAction(
  api: Api,
  name: string,
  requests: Fields | readonly Fields[],
  nextRequest: NextRequest,
): ActionState {
  const client = useQueryClient()
  const [sender] = useState(() => new ActionSender(client))
  const [state, setState] = useState({ isPending: false, error: null as Error | null })
  // A second click arrives before React has rendered the state of the first.
  const isBusy = useRef(false)
  const list = [requests].flat()
  useEffect(() => sender.rememberFirst(api, name, list))
  function send(reason: Reason, { onDone, onError }: Callbacks): void {
    if (isBusy.current) return
    isBusy.current = true
    setState({ isPending: true, error: null })
    sender.sendAll({ api, name, reason }, list, nextRequest).then(onDone, (error: Error) => {
      isBusy.current = false
      setState({ isPending: false, error })
      onError(error)
    })
  }
  function review(): void {
    sender.forget()
    setState({ isPending: false, error: null })
  }
  const hasConflict =
    state.error instanceof ApiError &&
    state.error.code === 'SETTEE_HTTP_CHANGED' &&
    list.some((request) => !('ifMatch' in request))
  return { ...state, send, review: hasConflict ? review : undefined }
}

interface Call {
  readonly api: Api
  readonly name: string
  readonly reason: Reason
}

class ActionSender {
  readonly #client: QueryClient
  /** `crypto.randomUUID` is missing on a page without TLS. */
  readonly #id = Array.from(crypto.getRandomValues(new Uint32Array(4)), (n) => n.toString(36)).join(
    '',
  )
  /** The responses that show the subjects, as the operator saw them, by address. */
  readonly #shown = new Map<string, Promise<unknown>>()
  /** The ids of the requests that were sent as part of a list, by their JSON. */
  readonly #ids = new Map<string, string>()
  #hasRemembered = false

  constructor(client: QueryClient) {
    this.#client = client
  }

  /** A subject that the operator names later, by typing, is read when the request is sent. */
  rememberFirst(api: Api, name: string, requests: readonly Fields[]): void {
    if (this.#hasRemembered) return
    this.#hasRemembered = true
    for (const request of requests) void this.#valuesOf(api, name, request).catch(() => {})
  }

  forget(): void {
    this.#shown.clear()
    this.#hasRemembered = false
  }

  async sendAll(
    call: Call,
    requests: readonly Fields[],
    nextRequest: NextRequest,
  ): Promise<unknown> {
    const errors: unknown[] = []
    let response: unknown
    const queue = [...requests]
    for (const request of queue) {
      try {
        // A single request keeps its id when the operator edits it, so that an edit after a lost
        // response cannot make a second change.
        const key = queue.length === 1 ? '' : JSON.stringify(request)
        response = await this.#send(call, request, key)
        const next = response === undefined ? undefined : nextRequest(response, request)
        if (next !== undefined) queue.push(next)
      } catch (error) {
        errors.push(error)
      }
    }
    if (errors.length > 0) throw errors[0]
    return response
  }

  async #send({ api, name, reason }: Call, request: Fields, key: string): Promise<unknown> {
    if (!this.#ids.has(key)) this.#ids.set(key, `${this.#id}/${this.#ids.size}`)
    const ifMatch = await this.#valuesOf(api, name, request)
    try {
      return await change(api, name, { ifMatch, ...request, requestId: this.#ids.get(key) }, reason)
    } catch (error) {
      if (error instanceof ApiError && error.code === 'SETTEE_HTTP_ALREADY_DONE') return undefined
      throw error
    }
  }

  async #valuesOf(api: Api, name: string, request: Fields): Promise<unknown> {
    const subject =
      'ifMatch' in request ? undefined : subjectOf(api.contract.methods[name]!, request)
    return subject?.valuesOf(await this.#read(api, subject))
  }

  #read(api: Api, { read, request }: Subject): Promise<unknown> {
    const address = addressOf(api, read, request)
    if (!this.#shown.has(address)) this.#shown.set(address, this.#readFromPageOrServer(address))
    return this.#shown.get(address)!
  }

  async #readFromPageOrServer(address: string): Promise<unknown> {
    const query = this.#client.getQueryCache().find({ queryKey: [address], type: 'active' })
    try {
      return query?.state.data ?? (await ask(address, AbortSignal.timeout(30_000)))
    } catch (error) {
      if (error instanceof ApiError && error.status === 404) return null
      this.#shown.delete(address)
      throw error
    }
  }
}
