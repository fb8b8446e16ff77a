/** Real applications on one control plane, with access to their spans, logs and metrics. */
import type { Server } from 'node:http'
import { after, type TestContext } from 'node:test'
import type { App, RunningApp } from '@settee/boot'
import type { LogLine, Span } from '@settee/kit'
import { createControlPlane } from '@settee/server'
import { createApp } from 'settee'
import { listen } from './frameworks.ts'

const controlPlane = await createControlPlane().start({
  argv: ['http', 'tx', 'registry', 'observe']
    .map((name) => `--${name}.port=0`)
    .concat('--registry.push-pause=0', '--registry.warm-up=0', '--log.level=error'),
})
after(() => controlPlane.stop())

export const controlPlaneUrl: string = controlPlane.listeners.find(
  ({ name }) => name === 'http',
)!.address

type RecordedSpan = Span & { name: string; error: unknown; attributes: unknown[] }

export interface WatchedApp {
  readonly running: RunningApp
  readonly logs: readonly LogLine[]
  /** The spans that have ended. */
  spans(): RecordedSpan[]
  /** The values of a metric of the guard, such as `running`, by resource. */
  guardMetric(name: string): Promise<Record<string, number>>
}

export interface AppSetup {
  readonly app?: App
  /** Guard rules by kind. */
  readonly rules?: Readonly<Record<string, readonly object[]>>
  readonly env?: Readonly<Record<string, string>>
}

export async function startApp(
  t: TestContext,
  { app = createApp({ name: 'shop' }), rules = {}, env = {} }: AppSetup = {},
): Promise<WatchedApp> {
  const ruleFlags = Object.entries(rules).map(
    ([kind, list]) => `--guard.${kind}=${JSON.stringify(list)}`,
  )
  const argv = ['--url', controlPlaneUrl, '--log.level=warn', ...ruleFlags]
  const running = await app.start({ argv, env })
  // Hooks run in the order in which they were added, and the servers must close first.
  t.after(() => t.after(() => running.stop()))
  const { tracer, modules } = running.context
  const { mock } = t.mock.method(tracer, 'open')
  const logs: LogLine[] = []
  modules.find(({ instance }) => instance.log)!.instance.log!.onLine!((line) => logs.push(line))
  const { texts } = modules.find(({ module }) => module.name === 'observe')!.instance
  return {
    running,
    logs,
    spans: () =>
      mock.calls.map(({ result }) => result as RecordedSpan).filter((one) => one.durationMs >= 0),
    async guardMetric(name) {
      const { text } = await texts!['/metrics']!('')
      const pattern = new RegExp(`^settee_guard_${name}\\{resource="(.*)"\\} (\\d+)`, 'gm')
      return Object.fromEntries(
        text.matchAll(pattern).map(([, key, count]) => [key, Number(count)]),
      )
    },
  }
}

export function listenUntilEnd(t: TestContext, server: Server): Promise<string> {
  t.after(() => void server.close().closeAllConnections())
  return listen(server)
}
