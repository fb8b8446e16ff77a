/**
 * Runs an HTTP/1.1 scenario. One driver controls both ends, and each step waits for an event, so
 * what the ends see does not depend on the speed of the machine.
 */
import type { Suite } from './compare.ts'
import { startEnds, type End } from './ends.ts'
import { describeRequest, describeResponse } from './http1-changes.ts'
import { readBeginning, readBody, readHead, statusOf, valueOf } from './http1-reader.ts'
import type { Message, Reading } from './http1-reader.ts'
import { generateHttp1, type Call, type Finale } from './http1-scenarios.ts'
import type { Http1Scenario, Wire } from './http1-scenarios.ts'
import { runStream } from './tcp.ts'

type Cut = Extract<Finale, { kind: 'cut' }>

/** A request at the server. */
interface Arrival {
  readonly message: Message
  readonly connection: ServerConnection
  /** Who had signed in on its connection. */
  readonly user: 'nobody' | 'this client' | 'another client'
}

class ServerConnection {
  readonly end: End
  unansweredCount = 0
  signedInBy: Run | undefined

  constructor(end: End, currentRun: () => Run) {
    this.end = end
    const reading = this.#read(currentRun)
    end.onChange = () => {
      reading.next()
      this.closeIfUnused()
    }
    end.onChange()
  }

  closeIfUnused(): void {
    if (this.end.ending !== undefined && this.unansweredCount === 0) this.end.end()
  }

  *#read(currentRun: () => Run): Reading {
    for (;;) {
      const message = yield* readHead(this.end)
      const run = currentRun()
      const signer = this.signedInBy
      const user =
        signer === undefined ? 'nobody' : signer === run ? 'this client' : 'another client'
      if (message.fields.some(([, value]) => /^(?:ntlm|negotiate) /i.test(value)))
        this.signedInBy = run
      this.unansweredCount++
      run.onArrival({ message, connection: this, user })
      yield* readBody(this.end, message)
      const upgrade = valueOf(message, 'upgrade') ?? 'h2c'
      if (upgrade !== 'h2c' || message.line.startsWith('CONNECT')) return
    }
  }
}

class Run {
  readonly #scenario: Http1Scenario
  readonly #client: End
  readonly #arrivals: Arrival[] = []
  readonly #interims: Message[] = []
  readonly #responses: Message[] = []
  readonly #endings: { client?: unknown; server?: unknown; tunnel?: unknown } = {}
  #wake = (): void => {}

  constructor(scenario: Http1Scenario, client: End) {
    this.#scenario = scenario
    this.#client = client
    const reading = this.#readResponses()
    client.onChange = () => {
      reading.next()
      this.#wake()
    }
  }

  onArrival(arrival: Arrival): void {
    this.#arrivals.push(arrival)
    this.#wake()
  }

  async run(proxyCount: number): Promise<unknown> {
    const { calls, pipelinedCount, finale } = this.#scenario
    const pipelined = calls.slice(0, pipelinedCount).map(({ request }) => textOf(request))
    if (pipelinedCount > 0) void this.#client.send(pipelined.join(''))
    if (finale.kind === 'halfClose' && pipelinedCount === calls.length) this.#client.end()
    for (const [index, call] of calls.entries()) {
      const isLast = index === calls.length - 1
      const isServed =
        isLast && finale.kind === 'cut'
          ? await this.#runCut(call, index, finale)
          : await this.#runCall(call, index, isLast ? finale : { kind: 'none' })
      if (!isServed) break
    }
    const requests = this.#arrivals.map(({ message, user }, index) => {
      const sent = readBeginning(calls[index]!.request.head)!
      return { ...describeRequest(message, sent, proxyCount), user }
    })
    const interims = this.#interims.map(describeResponse)
    this.#client.destroy()
    return {
      requests,
      interims,
      responses: this.#responses.map(describeResponse),
      ...this.#endings,
    }
  }

  *#readResponses(): Reading {
    for (const { method } of this.#scenario.calls) {
      let message = yield* readHead(this.#client)
      while (statusOf(message) < 200 && statusOf(message) !== 101) {
        this.#interims.push(message)
        message = yield* readHead(this.#client)
      }
      this.#responses.push(message)
      yield* readBody(this.#client, message, method)
    }
  }

  /** Returns undefined if something else has answered the client or closed its connection. */
  async #awaitArrival(index: number): Promise<Arrival | undefined> {
    const isOver = () => this.#responses.length > index || this.#client.ending !== undefined
    while (this.#arrivals.length <= index && !isOver())
      await new Promise<void>((resolve) => (this.#wake = resolve))
    return this.#arrivals[index]
  }

  async #runCall(call: Call, index: number, finale: Finale): Promise<boolean> {
    const client = this.#client
    const { request, response, timing } = call
    const firstBytes = { usual: Infinity, continued: 0, refused: 0 }[timing as string]
    const split = request.head.length + (firstBytes ?? request.body.length >> 1)
    if (index >= this.#scenario.pipelinedCount) {
      await client.sendInPieces(textOf(request).slice(0, split), request.pauses)
      if (finale.kind === 'halfClose') client.end()
    }
    const arrival = await this.#awaitArrival(index)
    if (arrival === undefined) return false
    const { message, connection } = arrival
    const server = connection.end
    const sendRest = async (): Promise<void> => {
      if (timing !== 'usual') await client.send(textOf(request).slice(split))
      await server.until(() => message.isComplete)
    }
    const isAnswered = (): boolean => this.#responses[index]?.isComplete === true
    const interimCount = this.#interims.length + call.interim.split('HTTP/').length - 1
    await server.send(call.interim)
    await client.until(() => this.#interims.length >= interimCount)
    if (timing === 'usual' || timing === 'continued') await sendRest()
    if (finale.kind === 'halfClose') this.#endings.server = await awaitEnding(server)
    if (timing === 'duplex') {
      await server.send(response.head)
      await client.until(() => this.#responses.length > index)
      await sendRest()
      await server.send(response.body)
    } else await server.sendInPieces(textOf(response), response.pauses)
    if (timing === 'early') await client.until(isAnswered).then(sendRest)
    if (finale.kind === 'tunnel') {
      await client.until(isAnswered)
      this.#endings.tunnel = await runStream(finale.script, client, server)
      return true
    }
    finishResponse(call, arrival)
    await client.until(isAnswered)
    if (finale.kind === 'halfClose' || asksToClose(readBeginning(request.head)!))
      this.#endings.client = await awaitEnding(client)
    return true
  }

  async #runCut(call: Call, index: number, cut: Cut): Promise<boolean> {
    if (cut.message === 'response') await this.#cutResponse(call, index, cut)
    else if (cut.side === 'client') await this.#cutRequest(call, index, cut)
    else await this.#cutUpload(call, index, cut)
    return true
  }

  async #cutRequest({ request }: Call, index: number, { offset, how }: Cut): Promise<void> {
    const client = this.#client
    const text = textOf(request).slice(0, offset)
    const [first, last] = splitOffTail(text, request)
    await client.sendInPieces(first, request.pauses)
    const arrival = offset < request.head.length ? undefined : await this.#awaitArrival(index)
    const server = arrival?.connection.end
    const { length } = readBeginning(first)?.content ?? ''
    await server?.until(() => arrival!.message.content.length >= length)
    await client.send(last)
    client[how]()
    if (server !== undefined) {
      this.#endings.server = await awaitEnding(server)
      if (offset % 2 === 0) await server.send('HTTP/1.1 400 Cut\r\nContent-Length: 0\r\n\r\n')
      server.end()
    }
    if (how === 'end') this.#endings.client = await awaitEnding(client)
  }

  async #cutUpload({ request }: Call, index: number, { offset, how }: Cut): Promise<void> {
    const text = textOf(request).slice(0, Math.max(offset, request.head.length))
    await this.#client.sendInPieces(text, request.pauses)
    const arrival = await this.#awaitArrival(index)
    if (arrival === undefined) return
    const server = arrival.connection.end
    const { length } = readBeginning(text)!.content
    await server.until(() => arrival.message.content.length >= length)
    server[how]()
    await this.#awaitCutResponse(index)
  }

  async #cutResponse(call: Call, index: number, { side, offset, how }: Cut): Promise<void> {
    const client = this.#client
    const { request, response, method } = call
    await client.sendInPieces(textOf(request), request.pauses)
    const arrival = await this.#awaitArrival(index)
    if (arrival === undefined) return
    const server = arrival.connection.end
    await server.until(() => arrival.message.isComplete)
    const [first, last] = splitOffTail(textOf(response).slice(0, offset), response)
    await server.sendInPieces(first, response.pauses)
    const expected = readBeginning(first, method)?.content.length ?? -1
    await client.until(() => (this.#responses[index]?.content.length ?? -1) >= expected)
    if (side === 'client') {
      client[how]()
      this.#endings.server = await awaitEnding(server)
      if (how === 'reset') return void this.#responses.splice(index)
      await server.send(textOf(response).slice(first.length))
      finishResponse(call, arrival)
      this.#endings.client = await awaitEnding(client)
      return
    }
    await server.send(last)
    server[how]()
    await this.#awaitCutResponse(index)
  }

  async #awaitCutResponse(index: number): Promise<void> {
    const client = this.#client
    await client.until(() => this.#responses[index]?.isComplete === true)
    const received = this.#responses[index]
    // Where the client would see the connection end without a response, the sidecar answers 502.
    if (received === undefined || statusOf(received) === 502) this.#responses.splice(index)
    else if (!received.isComplete) this.#endings.client = client.ending
  }
}

function finishResponse({ closes }: Call, { message, connection }: Arrival): void {
  connection.unansweredCount--
  if (closes || asksToClose(message)) connection.end.end()
  else connection.closeIfUnused()
}

function asksToClose(request: Message): boolean {
  const options = valueOf(request, 'connection') ?? ''
  return /close/i.test(options) || (request.line.endsWith('1.0') && !/keep-alive/i.test(options))
}

async function awaitEnding(end: End): Promise<End['ending']> {
  await end.until()
  return end.ending
}

function textOf({ head, body }: Wire): string {
  return head + body
}

/** Only a few bytes go directly before a reset, because it discards what the kernel has not sent. */
function splitOffTail(text: string, { head }: Wire): [first: string, last: string] {
  const split = Math.max(head.length, text.length - 50)
  return [text.slice(0, split), text.slice(split)]
}

export const http1Suite: Suite<Http1Scenario> = {
  generate: generateHttp1,
  async start(owner, path) {
    let run: Run
    const connect = await startEnds(owner, path, 'http1', (end) => {
      return new ServerConnection(end, () => run)
    })
    return async (scenario) => (run = new Run(scenario, await connect())).run(path.proxyCount)
  },
}
