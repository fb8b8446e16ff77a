/** The modules of a gateway's process. */
import { createRequire } from 'node:module'
import { access } from '@settee/access/internal/module'
import { createApp, type App, type Module } from '@settee/boot/internal'
import { dynamicSettings } from '@settee/config/internal'
import { guard } from '@settee/guard/internal/module'
import { log } from '@settee/observe/internal/log'
import { observe } from '@settee/observe/internal/module'
import { queueSettings } from '@settee/rocketmq/internal/client'
import { rpcSettings } from '@settee/rpc/internal'
import { gatewayModule } from '../module.ts'

const { version } = createRequire(import.meta.url)('../../package.json') as { version: string }

export function createGatewayApp(name: string, gateway: Module = gatewayModule()): App {
  const app = createApp({ name, version })
  return app.use([
    log,
    observe,
    guard,
    rpcSettings,
    queueSettings,
    access,
    dynamicSettings,
    gateway,
  ])
}
