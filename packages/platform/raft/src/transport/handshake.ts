/**
 * Opens a connection: agrees on a version, proves the token in both directions, and then keeps the
 * connection alive. The four frames are JSON, and a refusal may replace either answer.
 *
 *     dialler                                acceptor
 *     { versions, nonce }              ->
 *                                      <-    { version, nonce }
 *     { body: Hello, proof }           ->
 *                                      <-    { body: Hello, proof }
 *
 * A client with its own token adds a `signature` to its proof; see service-identity.ts.
 */
import {
  findReleaseRefusal,
  isServiceToken,
  messageOf,
  printableLine,
  Secret,
  type Caller,
  type SetteeError,
  type Timer,
} from '@settee/kit/internal'
import { wireError, type ByteReader, type ConnectionHandler } from '@settee/wire/internal'
import { raftError } from '../errors.ts'
import { badFrame, formatError, parseError, prefixBytes, writeTextFrame } from './frames.ts'
import type { Channel, Dial } from './network.ts'
import { messageRange, type Settings } from './options.ts'
import { createNonce, createProofScope, isSigned, sign, type ProofScope } from './proof.ts'
import { challengeOf, type IdentifyClient } from './service-identity.ts'
import type { Greeting } from './types.ts'

/** A node states its `greeting`, and a client its `service`. */
export interface Purpose {
  readonly greeting?: Greeting
  /** The member that the dialler expects; undefined for `ask`. */
  readonly expectedId?: string
  readonly service?: string
}

export interface Hello extends Purpose {
  readonly maxMessageBytes: number
  readonly silenceMs: number
}

type Fields = Readonly<Record<string, unknown>>

const version = 1
const minHeartbeatMs = 5
const tokenAdvice = 'the tokens differ; give all nodes and clients the same `token`'
const identityAdvice =
  "the client's own token is unknown or revoked, or this node does not get tokens from a control plane"
const noToken = new Secret('')
const proxyAdvice = 'and check that no proxy between them terminates TLS'
/** The time that an accepted connection has to authenticate, in ms. */
export const acceptTimeoutMs = 10_000

/** The `maxMessageBytes` of each connection's peer. */
export const sendLimits: WeakMap<Channel, number> = new WeakMap()

/** Passes frames to `step` during the handshake, and to the handler afterwards. */
class Handshake implements ConnectionHandler {
  step: (fields: Fields) => void = () => {}
  timer: Timer | undefined
  readonly #channel: Channel
  readonly #settings: Settings
  readonly #onFailure: (reason: SetteeError) => void
  #handler: (ConnectionHandler & { onHeartbeat?(): void }) | undefined

  constructor(channel: Channel, settings: Settings, onFailure: (reason: SetteeError) => void) {
    this.#channel = channel
    this.#settings = settings
    this.#onFailure = onFailure
  }

  onFrame(reader: ByteReader): void {
    reader.skip(prefixBytes)
    if (!this.#channel.isOpen) return
    if (reader.remaining === 0) return this.#handler?.onHeartbeat?.()
    if (this.#handler !== undefined) return this.#handler.onFrame(reader)
    if (reader.remaining > messageRange.min) throw badFrame('the greeting is too long')
    this.step(JSON.parse(reader.utf8(reader.remaining)) as Fields)
  }

  onWritable(): void {
    this.#handler?.onWritable?.()
  }

  onClose(reason: SetteeError): void {
    this.timer?.cancel()
    if (this.#handler === undefined) this.#onFailure(reason)
    else this.#handler.onClose(reason)
  }

  send(fields: Fields): void {
    this.#channel.send(writeTextFrame, JSON.stringify(fields), true)
  }

  /**
   * Starts the heartbeats. Silence is counted in polls and not in time, so that a pause of this
   * process does not count against the peer.
   */
  complete(handler: ConnectionHandler, peer: Hello, silenceMs: number): void {
    const channel = this.#channel
    const { clock, keepaliveMs } = this.#settings
    const pollMs = Math.min(keepaliveMs, Math.max(peer.silenceMs / 3, minHeartbeatMs))
    let silentMs = 0
    const poll = (): void => {
      silentMs = channel.takeSignOfLife() ? 0 : silentMs + pollMs
      if (silentMs >= silenceMs) {
        const message = `${channel.remoteAddress} has been silent for ${silenceMs} ms`
        return channel.destroy(wireError('SETTEE_WIRE_CLOSED', message))
      }
      this.timer = clock.after(pollMs, poll)
      if (channel.takeHasWritten()) return
      sendHeartbeat(channel)
      channel.takeHasWritten()
    }
    this.#handler = handler
    channel.isKnown = true
    this.timer?.cancel()
    this.timer = clock.after(pollMs, poll)
  }
}

export function sendHeartbeat(channel: Channel): void {
  if (!channel.isOpen) return
  channel.send(writeTextFrame, '', true)
  channel.flushNow()
}

export interface DialRequest {
  readonly address: string
  readonly timeoutMs: number
  /** Called at the moment when the purpose is sent. */
  readonly getPurpose: () => Purpose
  /** Returns undefined unless the token is the client's own. */
  readonly signChallenge?: ((challenge: string) => string | undefined) | undefined
  readonly open: (channel: Channel, peer: Hello) => ConnectionHandler
  /** Receives a refusal or SETTEE_RAFT_UNREACHABLE, unless `open` has been called. */
  readonly onFailure: (error: SetteeError) => void
}

/** Connects and authenticates. After `cancel`, no callback is called. */
export function dialAndGreet(dial: Dial, settings: Settings, request: DialRequest): Timer {
  const { address, timeoutMs } = request
  let channel: Channel | undefined
  let isSettled = false
  const cancel = (): void => {
    if (isSettled) return
    isSettled = true
    timer.cancel()
    attempt.cancel()
    channel?.destroy(wireError('SETTEE_WIRE_CLOSED', 'the handshake has ended'))
  }
  const fail = (error: SetteeError): void => {
    if (isSettled) return
    cancel()
    request.onFailure(error)
  }
  const failWith = (problem: string): void =>
    fail(raftError('SETTEE_RAFT_UNREACHABLE', `${address} cannot be reached: ${problem}`))
  const open = (opened: Channel): ConnectionHandler => {
    channel = opened
    const handshake = new Handshake(opened, settings, ({ code, message }) => {
      const advice = 'check that it is a Raft node, and that the TLS options of both sides agree'
      if (code === 'SETTEE_WIRE_CLOSED') failWith(`${message}; ${advice}`)
      else fail(refused(`${address} has sent no valid greeting; ${advice}`))
    })
    const nonce = createNonce(settings.token)
    const failUnproven = ({ refusal }: Fields): void => {
      const problem = typeof refusal === 'string' ? refusal : 'it has not proved the token'
      fail(refused(`${address} has refused the connection: ${printableLine(problem)}`))
    }
    handshake.send({ versions: [version], nonce })
    handshake.step = (challenge) => {
      if (challenge.version !== version) return failUnproven(challenge)
      const scope = createProofScope(opened, [nonce, challenge.nonce])
      const body = formatHello(settings, request.getPurpose())
      const signature = request.signChallenge?.(challengeOf(scope, body))
      if (scope.binding === undefined && !settings.token.isEmpty && signature === undefined) {
        // The hello goes without a proof, so that the other side reports the problem too.
        const problem = `${address} has no token, so ${tokenAdvice}. Or else ${describeUnbound('it')}`
        handshake.step = () => fail(refused(problem))
        return handshake.send({ body })
      }
      handshake.send({ body, proof: sign(settings.token, scope, 'dial', [body]), signature })
      handshake.step = (answer) => {
        const isSignedWith = (token: Secret): boolean =>
          isSigned(answer.proof, token, scope, 'accept', [answer.body, answer.error])
        if (!isSignedWith(settings.token) && !(signature !== undefined && isSignedWith(noToken)))
          return failUnproven(answer)
        if (typeof answer.error === 'string') return fail(parseError(answer.error))
        const peer = parseHello(answer.body)
        sendLimits.set(opened, peer.maxMessageBytes)
        isSettled = true
        timer.cancel()
        handshake.complete(request.open(opened, peer), peer, settings.silenceMs)
      }
    }
    return handshake
  }
  const attempt = dial(address, open, fail)
  const timer = settings.clock.after(timeoutMs, () => failWith(`no answer within ${timeoutMs} ms`))
  return { cancel }
}

export interface Acceptor {
  /** Returns a refusal, or this side's purpose. */
  check(peer: Hello): Purpose | SetteeError
  /** @param caller set for a client that lacks the cluster's token. */
  open(channel: Channel, peer: Hello, caller?: Caller): ConnectionHandler
  /** Undefined if the service admits only clients with the cluster's token. */
  findIdentify?(service: string): IdentifyClient | undefined
  /** Receives the failures before the peer has authenticated. */
  onRefused(ip: string, error: SetteeError): void
  onWrongToken(ip: string): void
}

export function acceptAndGreet(
  channel: Channel,
  settings: Settings,
  acceptor: Acceptor,
): ConnectionHandler {
  const ip = channel.remoteAddress.replace(/:\d+$/, '')
  const report = (problem: string): void =>
    acceptor.onRefused(ip, refused(`a connection from ${ip} was refused: ${problem}`))
  const handshake = new Handshake(channel, settings, ({ code }) => {
    if (code === 'SETTEE_WIRE_CLOSED') return
    report('it sent no valid greeting; check that both sides use TLS or neither')
  })
  const refuse = (refusal: string): void => {
    handshake.send({ refusal })
    channel.close()
    report(refusal)
  }
  handshake.timer = settings.clock.after(acceptTimeoutMs, () =>
    channel.destroy(wireError('SETTEE_WIRE_CLOSED', 'no greeting has arrived')),
  )
  handshake.step = ({ versions, nonce }) => {
    if (!Array.isArray(versions)) throw badFrame('the greeting has no versions')
    if (!versions.includes(version)) {
      const offered = versions.slice(0, 8).map(Number).join(', ')
      return refuse(
        `the caller has protocol version ${offered} and the node has ${version}; upgrade the older one`,
      )
    }
    const ownNonce = createNonce(settings.token)
    const scope = createProofScope(channel, [nonce, ownNonce])
    handshake.send({ version, nonce: ownNonce })
    handshake.step = (fields) =>
      checkProof({ channel, settings, acceptor, handshake, scope, refuse }, fields)
  }
  return handshake
}

/** An accepted connection whose dialler has got the nonce. */
interface Greeted {
  readonly channel: Channel
  readonly settings: Settings
  readonly acceptor: Acceptor
  readonly handshake: Handshake
  readonly scope: ProofScope
  readonly refuse: (refusal: string) => void
}

function checkProof(greeted: Greeted, { body, proof, signature }: Fields): void {
  const { channel, settings, acceptor, handshake, scope } = greeted
  const isSignedWith = (token: Secret): boolean => isSigned(proof, token, scope, 'dial', [body])
  const hasSignature = typeof signature === 'string'
  // A failure with a signature is not counted, so it must not test a guess of the cluster's token.
  const token = settings.token.accepted.find(
    (one) => (!hasSignature || isServiceToken(one.reveal())) && isSignedWith(one),
  )
  if (token?.isEmpty === false && scope.binding === undefined)
    return greeted.refuse(describeUnbound('the caller'))
  if (token !== undefined) return admit(greeted, parseHello(body), token)
  const refuse = (): void => {
    const advice = hasSignature ? identityAdvice : tokenAdvice
    greeted.refuse(scope.binding === undefined ? advice : `${advice}, ${proxyAdvice}`)
    // A signature cannot be guessed, and a revoked service must not block others at its address.
    if (!hasSignature) acceptor.onWrongToken(channel.remoteAddress.replace(/:\d+$/, ''))
  }
  const peer = hasSignature || isSignedWith(noToken) ? parseHello(body) : undefined
  // Only the cluster's token admits a node.
  const identify = peer?.service === undefined ? undefined : acceptor.findIdentify?.(peer.service)
  // A node offers its services only some time after it has begun to listen.
  const verdict: Purpose | SetteeError =
    hasSignature && peer?.service !== undefined ? acceptor.check(peer) : {}
  if ('code' in verdict) return sendVerdict(greeted, verdict, noToken)
  if (identify === undefined) return refuse()
  handshake.step = () => {
    throw badFrame('a frame has arrived before the end of the greeting')
  }
  const challenge = challengeOf(scope, body)
  identify({ socket: channel.socket!, challenge, signature: hasSignature ? signature : undefined })
    .then((caller) => {
      if (!channel.isOpen) return
      if (caller === undefined) refuse()
      else admit(greeted, peer!, noToken, caller)
    })
    .catch((error: unknown) => channel.destroy(wireError('SETTEE_WIRE_CLOSED', messageOf(error))))
}

function admit(greeted: Greeted, peer: Hello, token: Secret, caller?: Caller): void {
  const { channel, settings, acceptor, handshake } = greeted
  const verdict = acceptor.check(peer)
  sendVerdict(greeted, verdict, token)
  if ('code' in verdict) return
  // A client chooses the silence for both directions, so it may pause for longer than a node.
  const { silenceMs } = peer.service === undefined ? settings : peer
  sendLimits.set(channel, peer.maxMessageBytes)
  handshake.complete(acceptor.open(channel, peer, caller), peer, silenceMs)
}

/** Closes the connection after a refusal. */
function sendVerdict(greeted: Greeted, verdict: Purpose | SetteeError, token: Secret): void {
  const { channel, settings, handshake, scope } = greeted
  const error = 'code' in verdict ? formatError(verdict) : undefined
  const own = 'code' in verdict ? undefined : formatHello(settings, verdict)
  handshake.send({ body: own, error, proof: sign(token, scope, 'accept', [own, error]) })
  if (error !== undefined) channel.close()
}

/** Only releases up to 0.2.0 prove a token without binding the proof to the connection. */
function describeUnbound(subject: string): string {
  return findReleaseRefusal(subject, '0.2.0')!
}

export function refused(message: string): SetteeError {
  return raftError('SETTEE_RAFT_REFUSED', message)
}

function formatHello({ maxMessageBytes, silenceMs }: Settings, purpose: Purpose): string {
  return JSON.stringify({ ...purpose, maxMessageBytes, silenceMs })
}

function parseHello(body: unknown): Hello {
  const hello = JSON.parse(String(body)) as Hello
  const { greeting: node, expectedId = '', service = '' } = hello
  const texts = node === undefined ? [] : [node.cluster, node.clusterId, node.id, node.address]
  const numbers = [hello.maxMessageBytes, hello.silenceMs, node ? node.electionTimeoutMs : 1]
  const isValid =
    [...texts, expectedId, service].every((text) => typeof text === 'string') &&
    numbers.every((number) => typeof number === 'number' && number > 0)
  if (!isValid) throw badFrame('the greeting has an invalid field')
  return hello
}
