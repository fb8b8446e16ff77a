import { join } from 'node:path'

export { buildConsole, consoleErrors } from './compat.ts'

/**
 * Folder of the built console: static files, `index.html` at its top, beside each text a `.br`. It is
 * there after `npm ci` in a checkout, and in each published package.
 */
export const consoleDir: string = join(import.meta.dirname, '..', 'dist', 'site')
