/**
 * Every Node process of a side imports this first, from the side's project. It refuses code from
 * outside the project, and writes `loaded/PID` when the process loads the project's Settee.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { registerHooks } from 'node:module'

const project = new URL('../../', import.meta.url).href
const bundle = `${project}node_modules/settee/bundle/`
let hasLoadedSettee = false

registerHooks({
  resolve(specifier, context, resolveNext) {
    const resolved = resolveNext(specifier, context)
    const { url } = resolved
    if (url.startsWith('file:') && !url.startsWith(project))
      throw new Error(`${url} is not part of ${project}, which this process must run`)
    if (!hasLoadedSettee && url.startsWith(bundle)) {
      hasLoadedSettee = true
      mkdirSync(new URL('loaded', project), { recursive: true })
      writeFileSync(new URL(`loaded/${process.pid}`, project), '')
    }
    return resolved
  },
})
