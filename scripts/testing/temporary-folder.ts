import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/**
 * Gives this process and those that it starts one temporary folder, which goes with it, so that
 * what a killed test leaves behind goes too. Database servers of the tests copy their first files
 * out of it, which takes a tenth of making them.
 */
export function useTemporaryFolder(): void {
  const folder = mkdtempSync(join(tmpdir(), 'settee-test-'))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  const databases = join(folder, 'databases')
  mkdirSync(databases)
  writeFileSync(join(databases, 'password'), randomBytes(18).toString('hex'), { mode: 0o600 })
  Object.assign(process.env, {
    TMPDIR: folder,
    XDG_STATE_HOME: folder,
    DATABASE_TEMPLATES: databases,
  })
}
