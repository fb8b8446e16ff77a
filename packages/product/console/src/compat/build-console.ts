/** `buildConsole` of the first release, which did not ship a built console. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { defineErrors, deprecateObject, messageOf, warnDeprecated } from '@settee/kit/internal'

const errors = {
  SETTEE_CONSOLE_BUILD_FAILED: {
    retryable: false,
    summary: 'The site of the web console could not be built from its sources.',
  },
} as const

/** @deprecated Only {@link buildConsole} throws these errors. */
export const consoleErrors: typeof errors = deprecateObject(
  'consoleErrors',
  'the console is shipped built, so nothing else throws these errors',
  errors,
)

/**
 * In a checkout, builds the console if its sources have changed. A published package has it built.
 *
 * @param onProgress is not called when there is nothing to do.
 * @throws SETTEE_CONSOLE_BUILD_FAILED with the output of the bundler.
 * @deprecated Use `consoleDir` directly: `npm ci` builds the console.
 */
export async function buildConsole(
  onProgress: (message: string) => void,
  signal?: AbortSignal,
): Promise<void> {
  warnDeprecated('buildConsole()', 'use consoleDir directly, because the console is shipped built')
  const packageDir = join(import.meta.dirname, '..', '..')
  const script = join(packageDir, 'src', 'build-site.ts')
  if (!existsSync(script) || !existsSync(join(packageDir, 'web'))) return
  const stampPath = join(packageDir, 'dist', 'site', 'sources.sha256')
  const readStamp = (): string => (existsSync(stampPath) ? readFileSync(stampPath, 'utf8') : '')
  const previousStamp = readStamp()
  const { execFile } = await import('node:child_process')
  await new Promise<void>((resolve, reject) => {
    const argv = ['--conditions=@settee/source', script]
    execFile(process.execPath, argv, { signal }, (cause, _stdout, stderr) => {
      if (cause === null && readStamp() !== '') return resolve()
      const reason = stderr.trim() || messageOf(cause)
      const message = `The web console could not be built: ${reason}. Run npm ci and start again.`
      reject(defineErrors(errors)('SETTEE_CONSOLE_BUILD_FAILED', message, { cause }))
    })
  })
  if (readStamp() !== previousStamp) onProgress('Built the web console.')
}
