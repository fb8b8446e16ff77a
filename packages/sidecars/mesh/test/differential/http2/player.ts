/** Plays the scripts of a scenario at both ends of a path. It waits only for frames, never for time. */
import type { Owner } from '@settee/test-support/owner'
import type { Path } from '../paths.ts'
import { Ends } from './ends.ts'
import { createField, ownScheme } from './heads.ts'
import type { Field } from './hpack.ts'
import { frameTypes, settingIds, valueOf, type Message, type Peer, type Stream } from './peer.ts'
import type { Action, Scenario, Script } from './scenarios.ts'

/** Tells the server which script a stream belongs to. */
export const scriptHeader = 'x-script'

/** The two ends of a script's stream. A proxy may answer without the server. */
export interface Played {
  readonly script: Script
  client: Stream
  server?: Stream
  mustBeExcluded: boolean
}

export class Player {
  readonly #ends: Ends
  readonly #scheme: string
  readonly #running = new Map<string, Played>()
  #port = 0
  #scriptCount = 0

  private constructor(owner: Owner, path: Path) {
    this.#ends = new Ends(owner, path.hasTlsEnds)
    this.#scheme = path.hasTlsEnds ? 'https' : 'http'
  }

  static async start(owner: Owner, path: Path): Promise<Player> {
    const player = new Player(owner, path)
    const settings = { [settingIds.connectProtocol]: 1 }
    const port = await player.#ends.listen(settings, (stream) => player.#onStream(stream))
    player.#port = await path.open(owner, { port, protocol: 'http2' })
    return player
  }

  async play({ scripts, clientWindowBytes, isExcludedFirst }: Scenario): Promise<Played[]> {
    const peers: Peer[] = []
    const dial = async (): Promise<Peer> => {
      const peer = this.#ends.dial(this.#port, { [settingIds.initialWindow]: clientWindowBytes })
      peers.push(peer)
      // A client may use extended CONNECT only after the server's SETTINGS.
      if (scripts.every(({ kind }) => kind !== 'extended connect')) return peer
      await this.#ends.until(() => peer.remoteSettings !== undefined)
      if (peer.remoteSettings!.get(settingIds.connectProtocol) === 1) return peer
      throw new Error('extended CONNECT is not offered')
    }
    try {
      const peer = await dial()
      return await Promise.all(
        scripts.map(async (script) => {
          const played = await this.#open(script, peer, isExcludedFirst)
          // A client repeats such a request by itself, unless a proxy has done it.
          const isExcluded = played.client.abort === 'excluded'
          return this.#finish(isExcluded ? await this.#open(script, await dial(), false) : played)
        }),
      )
    } finally {
      this.#running.clear()
      for (const peer of peers) peer.destroy()
    }
  }

  #onStream(stream: Stream): void {
    const played = this.#running.get(valueOf(stream.received.head, scriptHeader) ?? '')
    if (played === undefined) return
    if (played.mustBeExcluded) stream.peer.goAway(0, Math.max(stream.id - 2, 0))
    else if (played.server === undefined) played.server = stream
    else throw new Error('a request has arrived twice')
    played.mustBeExcluded = false
  }

  async #open(script: Script, peer: Peer, mustBeExcluded: boolean): Promise<Played> {
    const name = String(this.#scriptCount++)
    const played: Played = { script, client: peer.openStream(), mustBeExcluded }
    const head = script.steps[0]!.actions[0] as Action & { type: 'fields' }
    const fields = head.fields.map((field): Field => {
      const isOwn = field.name === ':scheme' && field.value === ownScheme
      return isOwn ? createField(field.name, this.#scheme) : field
    })
    this.#running.set(name, played)
    played.client.sendFields([...fields, createField(scriptHeader, name)], head)
    peer.flush()
    await this.#ends.until(() => played.server !== undefined || isOver(played))
    return played
  }

  async #finish(played: Played): Promise<Played> {
    const { script, client, server } = played
    if (server === undefined) return played
    const isDelivered = (): boolean =>
      isOver(played) ||
      (hasArrived(client.sent, server.received) && hasArrived(server.sent, client.received))
    for (const { by, actions, waits } of script.steps.slice(1)) {
      const stream = by === 'client' ? client : server
      for (const action of actions) perform(stream, action)
      stream.peer.flush()
      if (waits) await this.#ends.until(isDelivered)
    }
    const isConnectionEnded = !['fields', 'data', 'reset'].includes(
      script.steps.at(-1)!.actions.at(-1)!.type,
    )
    const [actor, other] = script.abortedBy === 'server' ? [server, client] : [client, server]
    await this.#ends.until(() => {
      // The next scenario must not meet a connection that is about to close.
      if (isConnectionEnded && !actor.peer.isClosed) return false
      const isOtherDone = other.isClosed || (other === client && isAnsweredByProxy(played))
      return isOtherDone && (script.abortedBy !== undefined || actor.isClosed)
    })
    return played
  }
}

function isAnsweredByProxy({ client, server }: Played): boolean {
  return client.received.hasEnded && server?.sent.hasEnded !== true
}

function isOver(played: Played): boolean {
  return (played.client.abort ?? played.server?.abort) !== undefined || isAnsweredByProxy(played)
}

/** Interim heads are not awaited, because a proxy may leave them out. */
function hasArrived(sent: Message, received: Message): boolean {
  const hasHead = sent.head === undefined || received.head !== undefined
  return hasHead && received.sizeBytes >= sent.sizeBytes && (received.hasEnded || !sent.hasEnded)
}

function perform(stream: Stream, action: Action): void {
  const { peer, id } = stream
  // A stream that has closed no longer sends its queue.
  const run = (send: () => void): void => (stream.isClosed ? send() : stream.enqueue(send))
  switch (action.type) {
    case 'fields':
      return stream.isClosed ? undefined : stream.sendFields(action.fields, action)
    case 'data':
      return stream.isClosed ? undefined : stream.sendData(action.bytes, action)
    case 'reset':
      return stream.isClosed ? undefined : stream.reset(action.code)
    case 'ping':
      return peer.send(frameTypes.ping, 0, 0, Buffer.alloc(8))
    case 'priority':
      return peer.send(frameTypes.priority, 0, id, Buffer.of(0, 0, 0, 0, 99))
    case 'unknown frame':
      return peer.send(frameTypes.unknown, 0xff, id, Buffer.from('extension'))
    case 'goaway':
      return peer.goAway(0)
    case 'goaway and close':
      return run(() => {
        peer.goAway(action.code)
        peer.close()
      })
    case 'close':
      return run(() => peer.close())
    case 'reset connection':
      return run(() => peer.resetConnection())
  }
}
