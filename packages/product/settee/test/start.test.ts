import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'

/** The files that an import of the control plane loads in a new process. */
async function listLoadedFiles(): Promise<string[]> {
  const script = `
    import { registerHooks } from 'node:module'
    const loaded = []
    registerHooks({ load: (url, context, next) => (loaded.push(url), next(url, context)) })
    await import('@settee/server')
    console.log(JSON.stringify(loaded))`
  const args = ['--conditions=@settee/source', '--input-type=module', '--eval', script]
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
  return JSON.parse(stdout)
}

test('the control plane loads no router before the first request', async () => {
  const loaded = await listLoadedFiles()
  assert.ok(loaded.length > 100)
  assert.deepEqual(
    loaded.filter((url) => url.includes('/hono/dist/router')),
    [],
  )
})
