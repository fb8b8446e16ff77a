import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'

/**
 * The files that `expression` loads in a new process, and the number of specifiers that Node
 * resolves.
 */
async function watch(expression: string): Promise<{ loaded: string[]; askCount: number }> {
  const script = `
    import { registerHooks } from 'node:module'
    import { importQuickly } from '@settee/kit/internal/import-quickly'
    const seen = { loaded: [], askCount: 0 }
    registerHooks({
      resolve: (specifier, context, next) => (seen.askCount++, next(specifier, context)),
      load: (url, context, next) => (seen.loaded.push(url + ' ' + context.format), next(url, context)),
    })
    const load = () => import('@settee/server')
    await ${expression}
    console.log(JSON.stringify(seen))`
  const args = ['--conditions=@settee/source', '--input-type=module', '--eval', script]
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
  return JSON.parse(stdout)
}

test('importQuickly loads the same files as Node, and no router before the first request', async () => {
  const [plain, quick] = [
    await watch('load()'),
    await watch('importQuickly(import.meta.url, load)'),
  ]
  assert.deepEqual(quick.loaded.toSorted(), plain.loaded.toSorted())
  assert.ok(quick.askCount < plain.askCount / 3, `${quick.askCount} of ${plain.askCount}`)
  assert.deepEqual(
    plain.loaded.filter((url) => url.includes('/hono/dist/router')),
    [],
  )
})
