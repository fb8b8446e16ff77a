/** Logs clients that speak a protocol to the wrong port, because their own errors do not say so. */
import type { Socket } from 'node:net'
import { listenersOf, type AppContext } from '@settee/boot/internal'
import { formatAddress } from '@settee/wire/internal'

const protocols = {
  rocketmq: 'gRPC, as RocketMQ 5 clients (rocketmq-client-java) do',
  remoting: "RocketMQ's remoting protocol",
  http: 'HTTP',
} as const

/** The name of the module whose port serves the protocol. */
type ProtocolModule = keyof typeof protocols

/** At most one line per port and protocol is logged in this time. */
const logIntervalMs = 60_000

/** @param portName the name of the module that owns the port. */
export function createWrongProtocolLog(
  ctx: Pick<AppContext, 'clock' | 'log' | 'modules'>,
  portName: string,
): (client: string, protocol: ProtocolModule) => void {
  const nextLogMs = new Map<ProtocolModule, number>()
  return (client, protocol) => {
    const nowMs = ctx.clock.monotonic()
    if (nowMs < (nextLogMs.get(protocol) ?? nowMs)) return
    nextLogMs.set(protocol, nowMs + logIntervalMs)
    const portOf = (module: string): string | undefined =>
      listenersOf(ctx)
        .find(({ name }) => name === module)
        ?.address.replace(/^.*:/, '')
    const rightPort = portOf(protocol)
    const advice =
      rightPort === undefined
        ? `start Settee with --${protocol}.enabled, and give the client the port of --${protocol}.port`
        : `give it port ${rightPort}`
    ctx.log.warn(
      `the client at ${client} speaks ${protocols[protocol]} to port ${portOf(portName)} (${portName}); ${advice}`,
    )
  }
}

/** Returns a function that takes the first bytes of a client, and logs a remoting client. */
export function createRemotingDetector(
  ctx: Pick<AppContext, 'clock' | 'log' | 'modules'>,
  portName: string,
): (firstBytes: Buffer, socket: Socket) => void {
  const logWrongProtocol = createWrongProtocolLog(ctx, portName)
  return (firstBytes, { remoteAddress = '', remotePort = 0 }) => {
    // A frame is shorter than 16 MiB, and its header is JSON (0) or binary (1).
    if (firstBytes.length >= 8 && firstBytes[0] === 0 && firstBytes[4]! <= 1)
      logWrongProtocol(formatAddress(remoteAddress, remotePort), 'remoting')
  }
}
