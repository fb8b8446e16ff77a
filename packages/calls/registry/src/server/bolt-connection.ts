/** Serves one connection to the registry's Bolt port. */
import { BoltPeer, codecId, type BoltFrame } from '@settee/bolt/internal'
import {
  isSetteeError,
  messageOf,
  type Access,
  type InternalAccess,
  type Logger,
} from '@settee/kit/internal'
import { callerOfSocket, closeWhenLatestRevoked } from '@settee/wire/internal'
import type { ByteReader, Connection, ConnectionHandler, TimerWheel } from '@settee/wire/internal'
import { quoteService } from '../admin/service-names.ts'
import { digestOf, type Session } from '../core/registry.ts'
import {
  parseComparison,
  parseProof,
  parsePublisherRegister,
  parseSubscriberRegister,
  proofAudience,
  RegistryClass,
  type BaseRegister,
  type Comparison,
  type RegisterResponse,
  type Result,
} from '../protocol/messages.ts'
import { serviceNameOf } from '../protocol/names.ts'
import { contentOf, createAnswer } from '../protocol/templates.ts'
import { SofaConnection } from '../sofa/connection.ts'
import type { Directory } from './directory.ts'
import type { RegistryNode } from './node.ts'
import { accessDenied, type Provider } from './provider-rights.ts'
import { Pushes } from './pushes.ts'

export interface BoltPort {
  readonly node: RegistryNode
  readonly directory: Directory
  readonly wheel: TimerWheel
  readonly log: Logger
  readonly access: () => Access
}

/** Settee's clients send JSON, and SOFARegistry's send Hessian. */
export function acceptBolt(port: BoltPort, connection: Connection): ConnectionHandler {
  const { node, directory, wheel, log } = port
  const { socket } = connection
  const provider = { caller: callerOfSocket(socket), disconnect: () => void socket.destroy() }
  let sofa: SofaConnection | undefined
  const openSofa = (): SofaConnection => {
    const client = { address: connection.remoteAddress, protocol: 'SOFARegistry', provider }
    const { clock, tickListeners } = node
    return new SofaConnection({
      peer,
      session: directory.connect(client),
      clock,
      log,
      tickListeners,
    })
  }
  const session = node.registry.stepConnect(connection.remoteAddress)
  const peer = new BoltPeer({
    connection,
    clock: node.clock,
    wheel,
    heartbeatIdleMs: 0,
    onRequest(frame) {
      if (frame.codec === codecId.hessian2) (sofa ??= openSofa()).onRequest(frame)
      else serveJson(frame, client)
    },
    onClose() {
      sofa?.close()
      node.disconnect(session)
    },
  })
  const pushes = new Pushes({
    peer,
    session,
    wheel,
    isPartial: (datum) => node.isPartial(datum),
    isWaiting: () => node.holdsPushesTo(session),
    onTooLarge: (datum) =>
      log.warn(
        `the list of ${quoteService(serviceNameOf(datum))} exceeds ${connection.maxFrameBytes} bytes, so subscribers that need the whole list in each push, such as ${session.address}, keep their last list; publish less metadata`,
      ),
    onPushed: () => node.version++,
    onCaughtUp: (changedMs, subscription) => node.recordDelay(subscription, changedMs),
  })
  const client: JsonClient = { node, peer, session, pushes, provider, access: port.access }
  node.addPusher(session, pushes)
  return {
    onFrame: (reader: ByteReader) => {
      pushes.frameCount++
      peer.onFrame(reader)
    },
    onWritable: () => peer.onWritable(),
    onClose: (reason) => peer.onClose(reason),
  }
}

/** A connection of Settee's own client. */
interface JsonClient {
  readonly node: RegistryNode
  readonly peer: BoltPeer
  readonly session: Session
  readonly pushes: Pushes
  readonly access: () => Access
  /** As the client's certificate or latest proof identifies it. */
  provider: Provider
}

/** @throws SETTEE_ACCESS_DENIED for a wrong proof, so that a revoked client is not anonymous. */
function identify(client: JsonClient, proof: string): Provider {
  if (proof === '') return client.provider
  const access = client.access()
  const caller = access.callerOfProof(proof, proofAudience)
  if (caller === undefined) {
    // A refusal would fail the registration. After a closed connection, the client just repeats it.
    if (access.checkProofLimit?.(proof)) client.peer.connection.socket.destroy()
    const reason = (access as InternalAccess).explainProof?.(proof)
    throw accessDenied(
      reason ?? 'the token of this process is unknown or revoked; give it a new one',
    )
  }
  closeWhenLatestRevoked(access, client.peer.connection.socket, caller)
  if (client.provider.caller !== caller) client.provider = { ...client.provider, caller }
  return client.provider
}

function serveJson(frame: BoltFrame, client: JsonClient): void {
  const { node, peer, session, pushes } = client
  let register: BaseRegister | undefined
  try {
    const content = readContent(frame)
    if (frame.className === RegistryClass.publisherRegister) {
      const publisher = parsePublisherRegister(content)
      register = publisher
      const provider = identify(client, parseProof(content))
      node.publish(session, publisher, provider, () => respondToRegister(frame, peer, publisher))
    } else if (frame.className === RegistryClass.subscriberRegister) {
      const subscriber = parseSubscriberRegister(content)
      register = subscriber
      const subscription = node.subscribe(session, subscriber)
      respondToRegister(frame, peer, register)
      if (subscription !== undefined) pushes.onChange(subscription)
    } else if (frame.className === RegistryClass.comparison) {
      if (!frame.expectsAnswer) return
      peer.answer(createAnswer(frame, 'result', compare(client, parseComparison(content))))
    } else {
      throw new Error(`the registry does not support requests of class ${frame.className}`)
    }
  } catch (error) {
    respondToRegister(frame, peer, register, error)
  }
}

/**
 * Compares the client's digest with the server's state. While a push is due or in flight, the
 * digests may differ legitimately, so the comparison reports success.
 */
function compare({ session, pushes }: JsonClient, { digest }: Comparison): Result {
  const isSame = !pushes.isUpToDate || digest === digestOf(session)
  return { success: isSame, message: isSame ? null : 'the registry has a different state' }
}

function readContent(frame: BoltFrame): unknown {
  if (frame.codec !== codecId.json) {
    throw new Error(
      `serializer ${frame.codec} is not supported here; use json (${codecId.json}) or hessian2 (${codecId.hessian2})`,
    )
  }
  return contentOf(frame)
}

/**
 * @param refusal the reason for refusing the registration. Sending the same registration again
 *   would be refused too.
 */
function respondToRegister(
  frame: BoltFrame,
  peer: BoltPeer,
  register: BaseRegister | undefined,
  refusal?: unknown,
): void {
  if (!frame.expectsAnswer) return
  const content: RegisterResponse = {
    success: refusal === undefined,
    registId: register?.registId ?? '',
    version: register?.version ?? 0,
    refused: refusal !== undefined,
    ...(isSetteeError(refusal, 'SETTEE_ACCESS_DENIED') && { isDenied: true }),
    message: refusal === undefined ? null : messageOf(refusal),
  }
  peer.answer(createAnswer(frame, 'registerResponse', content))
}
