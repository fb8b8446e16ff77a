/**
 * The control plane with ten more services, each with settings, state and an API. Reports the cost
 * of its startup to the parent process.
 */
import { flushCompileCache } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Module } from '@settee/boot'

export interface Usage {
  readonly cpuUs: number
  readonly residentBytes: number
}

const template = join(import.meta.dirname, 'greeter/module.ts')

// Loads the server in the same way as the command does.
const { createControlPlane } = await import('@settee/server')
const app = createControlPlane()
for (let i = 1; i <= 10; i++) {
  // Node treats each URL as a separate module, with its own code.
  const { greeter } = (await import(`${pathToFileURL(template).href}?${i}`)) as { greeter: Module }
  app.use({ ...greeter, name: `greeter${i}` })
}
const [mode, ...argv] = process.argv.slice(2)
const { context: ctx, listeners } = await app.start({ argv })
// A query starts the trace thread, as the first span would.
if (mode === 'traces')
  await Promise.all(ctx.modules.map(async ({ instance }) => instance.timeline?.('order-42')))
if (mode === 'asked') {
  const { address } = listeners.find(({ name }) => name === 'http')!
  const { get } = process.getBuiltinModule('node:http')
  await new Promise((resolve) => get(`${address}/api/v1/system/overview`, resolve))
}
const { user, system } = process.cpuUsage()
const usage: Usage = { cpuUs: user + system, residentBytes: process.memoryUsage.rss() }
// This process will be killed, so it writes the compile cache for the next one now.
flushCompileCache()
process.send!(usage)
