/** Logs clients that speak a protocol to the wrong port, because their own errors do not say so. */
import { listenersOf, type AppContext } from '@settee/boot/internal'

const protocols = {
  rocketmq: 'gRPC, as RocketMQ 5 clients (rocketmq-client-java) do',
  remoting: "RocketMQ's remoting protocol",
  http: 'HTTP',
} as const

/** The name of the module whose port serves the protocol. */
export type ProtocolModule = keyof typeof protocols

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
