/**
 * The PostgreSQL startup and authentication.
 *
 *     (GSSENCRequest ─► N)? ─► (SSLRequest ─► S or N)? ─┬─ startup ─► SCRAM ─► admitted
 *                                                       └─ CancelRequest
 */
import type { ByteReader } from '@settee/wire/internal'
import { loginRefusals, type AcceptedConnection, type LoginRefusal } from '../../server/listener.ts'
import { clientGone, protocolViolation, sqlError, type SqlError } from './failures.ts'
import { fromClient, fromServer, readText, requests } from './messages.ts'
import type { ClientSocket } from './client-socket.ts'
import { challenge, mechanism, type Verifier } from './scram.ts'

export type StartupRequest =
  /** `settings` are passed to each server. */
  | {
      readonly kind: 'session'
      readonly database: string
      readonly settings: ReadonlyMap<string, string>
    }
  /** `key` is the body of BackendKeyData, in hex. */
  | { readonly kind: 'cancel'; readonly key: string }

export interface LoginOptions {
  readonly hasTls: boolean
  readonly verifierOf: (user: string) => Verifier
}

const version = 3 << 16
const steps = { ok: 0, sasl: 10, saslContinue: 11, saslFinal: 12 }
const refusalStates: Readonly<Record<LoginRefusal, string>> = {
  plaintext: '28000',
  throttled: '28000',
  password: '28P01',
  full: '53300',
}

/** @throws the error to send to the client. */
export async function logIn(
  client: ClientSocket,
  accepted: AcceptedConnection,
  loginOptions: LoginOptions,
): Promise<StartupRequest> {
  const remainingRequests = new Set<number>([requests.tls, requests.gss])
  for (;;) {
    const body = await receive(client, fromClient.startup)
    const code = body.u32()
    if (code === requests.cancel) {
      return { kind: 'cancel', key: body.raw(body.remaining).toString('hex') }
    }
    if (!remainingRequests.delete(code)) {
      const { user, database, settings } = readStartup(client, code, body)
      await authenticate(client, accepted, loginOptions.verifierOf(user))
      return { kind: 'session', database, settings }
    }
    if (code === requests.tls && loginOptions.hasTls) client.startTls()
    else accepted.socket.write('N')
  }
}

/**
 * The proxy reads statements as UTF-8 with standard strings. Other settings could cause wrong
 * routing.
 */
export function checkSetting(name: string, value: string): SqlError | undefined {
  if (name === 'client_encoding' && !/^'?(utf-?8|unicode|sql_ascii)'?$/i.test(value)) {
    return sqlError(
      '0A000',
      `the proxy does not support the encoding ${value}; set client_encoding to UTF8`,
    )
  }
  if (name === 'standard_conforming_strings' && value === 'off') {
    return sqlError('0A000', 'the proxy needs standard_conforming_strings; leave it on')
  }
  return undefined
}

function readStartup(
  client: ClientSocket,
  code: number,
  body: ByteReader,
): { user: string; database: string; settings: Map<string, string> } {
  if (code >>> 16 !== 3) {
    throw sqlError('0A000', `the proxy supports protocol 3.0, not ${code >>> 16}.${code & 0xffff}`)
  }
  const settings = new Map<string, string>()
  const extensions: string[] = []
  for (let name = readText(body); name !== ''; name = readText(body)) {
    const value = readText(body)
    const refusal = checkSetting(name, value)
    if (refusal !== undefined) throw refusal
    if (name.startsWith('_pq_.')) extensions.push(name)
    else settings.set(name, value)
  }
  const user = settings.get('user')
  if (user === undefined) throw sqlError('28000', 'the startup message names no user')
  if (!/^(false|off|no|0)$/i.test(settings.get('replication') ?? 'off')) {
    throw sqlError(
      '0A000',
      'the proxy does not support replication connections; connect to a shard directly',
    )
  }
  const database = settings.get('database') || user
  // The pools determine these settings.
  for (const name of ['user', 'database', 'replication', 'client_encoding']) settings.delete(name)
  if (code !== version || extensions.length > 0) {
    const writer = client.output.begin(fromServer.negotiateVersion)
    writer.u32(version)
    writer.u32(extensions.length)
    for (const name of extensions) client.output.text(name)
    client.output.end()
  }
  return { user, database, settings }
}

async function authenticate(
  client: ClientSocket,
  accepted: AcceptedConnection,
  verifier: Verifier,
): Promise<void> {
  if (!accepted.mayLogIn) throw refuse('plaintext')
  sendAuthentication(client, steps.sasl, `${mechanism}\0\0`)
  const firstMessage = await receive(client, fromClient.password)
  if (readText(firstMessage) !== mechanism) throw protocolViolation(`only ${mechanism} was offered`)
  const { text, check } = challenge(verifier, firstMessage.utf8(firstMessage.i32()))
  sendAuthentication(client, steps.saslContinue, text)
  const finalMessage = await receive(client, fromClient.password)
  const proof = check(finalMessage.utf8(finalMessage.remaining))
  const refusal = accepted.admit(() => proof !== undefined)
  if (refusal !== undefined) throw refuse(refusal)
  sendAuthentication(client, steps.saslFinal, proof!)
  sendAuthentication(client, steps.ok, '')
}

function refuse(refusal: LoginRefusal): SqlError {
  return sqlError(refusalStates[refusal], loginRefusals[refusal])
}

function sendAuthentication(client: ClientSocket, step: number, text: string): void {
  const writer = client.output.begin(fromServer.authentication)
  writer.u32(step)
  writer.utf8(text)
  client.output.end()
}

async function receive(client: ClientSocket, type: number): Promise<ByteReader> {
  client.output.flush()
  while (client.peek() === undefined && !client.isClosed) {
    await new Promise<void>((resolve) => (client.onChange = resolve))
  }
  if (client.isClosed) throw clientGone()
  const message = client.take()
  // A client that sends Terminate gets no error, because it no longer expects a response.
  if (message.type === fromClient.terminate) client.end()
  if (message.type !== type) throw protocolViolation('unexpected message during login')
  return client.bodyOf(message)
}
