/** `settee runtime run`. The launcher imports this file directly, so that it loads no server code. */
import type { ConfigSchema } from '@settee/kit/internal'
import { readCommandLine } from './flags.ts'
import { reportErrors } from './report-errors.ts'

export async function listRunOptions(): Promise<ConfigSchema> {
  const { createRuntimeApp } = await import('./runtime-app.ts')
  const { settings } = await createRuntimeApp('runtime', { hasSidecar: false, hasHttp: true })
  const own = Object.entries(settings).filter(([key]) => key.startsWith('runtime.'))
  // The help lists the groups in the order of their keys.
  return { ...Object.fromEntries(own), ...settings }
}

/** Runs until the application exits or the process is stopped, and then exits. */
export function runRuntime(args: readonly string[]): Promise<void> {
  return reportErrors(async () => {
    const line = readCommandLine(args, {})
    if (line.runFile !== undefined)
      return (await import('./file/run-all.ts')).runAll(line.runFile, line)
    return (await import('./one-application.ts')).runApplication(args)
  })
}
