/** Listens and dials over TCP, with TLS if it is configured. */
import { isIP, type Socket, type TcpNetConnectOpts } from 'node:net'
import { checkServerIdentity, connect, createSecureContext, createServer } from 'node:tls'
import type { SecureContext, SecureContextOptions } from 'node:tls'
import {
  causesOf,
  messageOf,
  runWithContext,
  systemRandom,
  type SetteeError,
} from '@settee/kit/internal'
import { createTrustOptions, decodePem, parsePrivateKey } from '@settee/kit/internal/pem'
import {
  Admission,
  Dialer,
  isLoopback,
  Listener,
  parseAddress,
  wireError,
} from '@settee/wire/internal'
import type { ConnectionLimits } from '@settee/wire/internal'
import { raftError } from '../errors.ts'
import { frameLength } from './frames.ts'
import { acceptTimeoutMs, refused } from './handshake.ts'
import type { Channel, Dial, Network, OpenChannel } from './network.ts'
import { badOption, type NetworkOptions, type Settings, type TlsOptions } from './options.ts'

const listenerName = 'raft'
/** The time that peers have to read the last messages of a node that stops, in ms. */
const closeTimeoutMs = 500
const tlsAdvice =
  'check `tls.ca`, `tls.serverName` and the certificates, and that both sides use TLS'

function contextOptionsOf(tls: TlsOptions): SecureContextOptions {
  const [cert, key, ca] = (['cert', 'key', 'ca'] as const).map((name) =>
    tls[name] ? decodePem(tls[name], `tls.${name}`) : undefined,
  )
  if (key !== undefined) parsePrivateKey(key)
  return { cert, key, ...createTrustOptions(ca) }
}

class TlsAdmission extends Admission {
  readonly #context: SecureContext
  readonly #serverName: string | undefined

  constructor(tls: TlsOptions) {
    super()
    this.#serverName = tls.serverName
    try {
      this.#context = createSecureContext(contextOptionsOf(tls))
    } catch (error) {
      throw badOption(`tls needs a certificate and its key as PEM text: ${messageOf(error)}`)
    }
  }

  override connect(options: TcpNetConnectOpts): Socket {
    const name = this.#serverName ?? options.host!
    return connect({
      ...options,
      secureContext: this.#context,
      rejectUnauthorized: true,
      servername: isIP(name) === 0 ? name : '',
      checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate),
    })
  }
}

export function createTcpDial(options: NetworkOptions, settings: Settings): Dial {
  if (options.tls !== undefined && options.admission !== undefined)
    throw badOption('set either `tls` or `admission`, not both')
  const admission = options.tls === undefined ? options.admission : new TlsAdmission(options.tls)
  const { clock } = settings
  return (address, open, onFailure) => {
    const target = parseAddress(address)
    if (target === undefined)
      return clock.after(0, () =>
        onFailure(badOption(`an address must be host:port, not "${address}"`)),
      )
    let isConnected = false
    const dialer: Dialer = new Dialer({
      ...target,
      ...limitsOf(settings),
      clock,
      random: systemRandom,
      admission,
      frameLength,
      connectTimeoutMs: 0,
      open(connection) {
        isConnected = true
        return open(connection)
      },
      onFailure(error) {
        dialer.close()
        if (isConnected) return
        const message = `${address} cannot be reached: ${messageOf(error.cause)}`
        onFailure(findTlsRefusal(address, error) ?? raftError('SETTEE_RAFT_UNREACHABLE', message))
      },
    })
    runWithContext({}, () => dialer.start())
    return {
      cancel: () => {
        if (!isConnected) dialer.close()
      },
    }
  }
}

export function createTcpNetwork(
  options: NetworkOptions & { readonly host?: string | undefined; readonly port: number },
  settings: Settings,
): Network {
  const { host = '127.0.0.1', port, tls, admission } = options
  checkExposure(host, options, settings)
  const dial = createTcpDial(options, settings)
  const channels = new Set<Channel>()
  const tlsSockets = new Set<Socket>()
  let listener: Listener | undefined
  const track =
    (open: OpenChannel): OpenChannel =>
    (channel) => {
      const handler = open(channel)
      channels.add(channel)
      return {
        onFrame: (reader) => handler.onFrame(reader),
        onWritable: () => handler.onWritable?.(),
        onClose(reason) {
          channels.delete(channel)
          handler.onClose(reason)
        },
      }
    }
  return {
    dial: (address, open, onFailure) => dial(address, track(open), onFailure),
    async listen(accept, onRefused) {
      const route = tls && createTlsRoute(tls, tlsSockets, onRefused)
      const own = {
        name: listenerName,
        host,
        port,
        admission,
        allowRemote: true,
        hasGreeting: true,
      }
      listener = new Listener({
        ...own,
        ...limitsOf(settings),
        ...(route && { route }),
        frameLength,
        accept: track(accept),
      })
      await runWithContext({}, () => listener!.start()).catch(throwWithAddressAdvice)
      return listener.port
    },
    countFailure: (ip) => admission?.countFailure(listenerName, ip),
    async close() {
      const reason = wireError('SETTEE_WIRE_CLOSED', 'the node has stopped')
      const stopping = listener?.stop()
      for (const channel of channels) channel.close(reason)
      const deadlineMs = performance.now() + closeTimeoutMs
      // Real time, because the sockets do not follow a manual clock.
      while (channels.size > 0) {
        if (performance.now() > deadlineMs) for (const channel of channels) channel.destroy(reason)
        await new Promise((resolve) => setTimeout(resolve, 1))
      }
      for (const socket of tlsSockets) socket.destroy()
      await stopping
    },
  }
}

/** A node has no option `port`, and cannot take any free port, because its peers must know it. */
function throwWithAddressAdvice(error: Error): never {
  error.message = error.message.replace(/with `port`.*/, "in this node's Raft address")
  throw error
}

function checkExposure(host: string, options: NetworkOptions, { token }: Settings): void {
  const { tls, allowPlaintext, admission } = options
  if (tls !== undefined && (tls.cert === undefined || tls.key === undefined))
    throw badOption('a node needs `tls.cert` and `tls.key`')
  if (tls?.requireClientCertificate && tls.ca === undefined)
    throw badOption('`tls.requireClientCertificate` needs `tls.ca`')
  if (isLoopback(host) || allowPlaintext || admission?.isStrict) return
  const problem = `the node would listen on ${host}, where other machines can reach it`
  if (tls === undefined)
    throw badOption(
      `${problem}; set \`tls\`, listen on 127.0.0.1, or allow it with \`allowPlaintext\``,
    )
  if (token.isEmpty && !tls.requireClientCertificate)
    throw badOption(
      `${problem} without authentication; set \`token\` or \`tls.requireClientCertificate\``,
    )
}

function createTlsRoute(
  tls: TlsOptions,
  sockets: Set<Socket>,
  onRefused: (ip: string, error: SetteeError) => void,
): (socket: Socket, serve: (socket: Socket) => void) => void {
  const { requireClientCertificate: requestCert = false } = tls
  const handshakeTimeout = acceptTimeoutMs
  // The certificate is checked below, where the address of the peer is still known.
  const server = createServer({
    ...contextOptionsOf(tls),
    requestCert,
    rejectUnauthorized: false,
    handshakeTimeout,
  })
  let serveSecure: (socket: Socket) => void
  const refuse = (socket: Socket, problem: string | undefined): void => {
    const ip = socket.remoteAddress ?? 'an unknown address'
    socket.on('error', () => {}).destroy()
    if (problem === undefined) return
    onRefused(ip, refused(`a connection from ${ip} was refused: ${problem}; ${tlsAdvice}`))
  }
  server.on('tlsClientError', (error, socket) => refuse(socket, findTlsCode(error)))
  server.on('secureConnection', (socket) => {
    socket.disableRenegotiation()
    // A resumed session may count as authorized although it has no certificate.
    if (!requestCert || (socket.authorized && socket.getPeerX509Certificate())) serveSecure(socket)
    else refuse(socket, 'it has no certificate that `tls.ca` has issued')
  })
  return (socket, serve) => {
    serveSecure = serve
    sockets.add(socket.on('error', () => {}).on('close', () => sockets.delete(socket)))
    server.emit('connection', socket)
  }
}

function findTlsCode(error: unknown): string | undefined {
  return causesOf(error)
    .map((cause) => String((cause as NodeJS.ErrnoException).code))
    .find((code) => /CERT|^ERR_SSL|^UNABLE_TO/.test(code))
}

function findTlsRefusal(address: string, error: SetteeError): SetteeError | undefined {
  const code = findTlsCode(error)
  return code === undefined
    ? undefined
    : refused(`TLS with ${address} has failed: ${code}; ${tlsAdvice}`)
}

function limitsOf({ maxMessageBytes }: Settings): ConnectionLimits {
  const maxBacklogBytes = Math.max(64 * 2 ** 20, 4 * maxMessageBytes)
  return { maxFrameBytes: maxMessageBytes, maxBacklogBytes }
}
