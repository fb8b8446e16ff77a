/** The port of the VIP channel, which Java clients up to 4.4.0 use by default. */
import type { AppContext } from '@settee/boot/internal'
import type { SecondPort } from '@settee/wire/internal/second-port'
import { settings, type RemotingConfig } from './settings.ts'

const offset = -2

export function vipPortOf(ctx: AppContext, config: RemotingConfig): SecondPort | undefined {
  // On a machine with several nodes, the default port belongs to one that may start later.
  if (!config['vip-channel'] || config.port + offset === settings.port.default) return undefined
  const onUnavailable = (port: number, reason: string): void =>
    ctx.log[config.port === 0 ? 'info' : 'warn'](
      `port ${port} of RocketMQ's VIP channel is not open (${reason}), so Java clients up to 4.4.0 need ` +
        '-Dcom.rocketmq.sendMessageWithVIPChannel=false; choose another --remoting.port, or set --remoting.vip-channel=false',
    )
  return { offset, maxConnections: config['max-clients'], onUnavailable }
}
