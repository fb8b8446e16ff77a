/** Real applications on one control plane, with access to their spans, logs and metrics. */
import { createServer, type Server } from 'node:http'
import { after, type TestContext } from 'node:test'
import { createApp as createBareApp, http, type App, type RunningApp } from '@settee/boot'
import { guard } from '@settee/guard/internal/module'
import type { LogLine, Span } from '@settee/kit'
import { log } from '@settee/observe/log'
import { observe } from '@settee/observe/module'
import { registry } from '@settee/registry/module'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createFileOwner } from '@settee/test-support/owner'
import { tx } from '@settee/tx/internal/module'
import { listen } from './frameworks.ts'

const controlPlane = await startControlPlane(
  createFileOwner(),
  [log, registry, tx, http({ port: 0 })],
  { argv: ['--registry.push-pause=0', '--registry.warm-up=0'] },
)
const collector = createServer((request, response) =>
  request.resume().on('end', () => response.end('{}')),
)
const collectorUrl = await listen(collector)
after(() => collector.close().closeAllConnections())

export function createApp(options: { readonly name: string }): App {
  return createBareApp(options).use([log, observe, guard])
}

/** The environment of an application on this control plane. */
export const testEnv: Readonly<Record<string, string>> = {
  SETTEE_URL: controlPlane.url,
  SETTEE_OBSERVE_OTLP: collectorUrl,
  SETTEE_LOG_LEVEL: 'warn',
}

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
  const running = await app.start({ argv: ruleFlags, env: { ...testEnv, ...env } })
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
  t.after(() => server.close().closeAllConnections())
  return listen(server)
}
