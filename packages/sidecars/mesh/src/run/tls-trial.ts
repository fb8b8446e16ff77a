/** Tries the new certificates of a configuration before it replaces the one in force. */
import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '@settee/kit/internal'
import type { TlsFiles, TlsRole } from '@settee/wire/internal/secure'
import type { MeshConfig } from '../config/model.ts'
import { badConfig } from '../errors.ts'

/**
 * @returns a warning for each certificate that does not work, but replaces none that does.
 * @throws SETTEE_MESH_BAD_CONFIG if one would replace a working certificate.
 */
export async function tryCertificates(
  config: MeshConfig,
  current: MeshConfig | undefined,
): Promise<string[]> {
  const currentUses = current && listUses(current)
  const warnings: string[] = []
  for (const [subject, { files, role }] of listUses(config)) {
    const currentFiles = currentUses?.get(subject)?.files
    if (isDeepStrictEqual(files, currentFiles)) continue
    const { checkTlsFiles } = await import('../net/tls.ts')
    const { tryTlsFiles } = await import('@settee/wire/internal/secure')
    try {
      const problems = await tryTlsFiles(checkTlsFiles(files), currentFiles, [role])
      warnings.push(...problems.map((problem) => `${subject} are likely to fail: ${problem}`))
    } catch (error) {
      throw badConfig(`${subject} cannot be used: ${messageOf(error)}`, error)
    }
  }
  return warnings
}

/** By the name that messages use. */
function listUses(config: MeshConfig): Map<string, { files: TlsFiles; role: TlsRole }> {
  const uses = new Map<string, { files: TlsFiles; role: TlsRole }>()
  const add = (owner: string, files: TlsFiles | undefined, role: TlsRole): void => {
    if (files?.cert !== undefined) uses.set(`the TLS settings of the ${owner}`, { files, role })
  }
  for (const { name, tls } of config.listeners) add(`listener "${name}"`, tls, 'server')
  for (const { name, tls } of config.upstreams) add(`upstream "${name}"`, tls, 'client')
  return uses
}
