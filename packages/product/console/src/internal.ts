import { join } from 'node:path'

/**
 * The folder of the built console: `index.html`, static files, and a compressed `.br` beside each
 * text file. It exists after `npm ci` in a checkout, and in each published package.
 */
export const consoleDir: string = join(import.meta.dirname, '..', 'dist', 'site')
