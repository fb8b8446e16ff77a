/** Where the runs of one user keep their sockets and the state of their control plane. */
import { createHash } from 'node:crypto'
import { lstatSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { findUserDir } from '@settee/boot/internal'

/** The path of a socket has at most 103 bytes on macOS, and a socket's name needs up to 30. */
const maxFolderBytes = 70

export function findStateFolder(): string | undefined {
  const userDir = findUserDir()
  return userDir === null ? undefined : join(userDir, 'runtime')
}

/** Returns undefined if there is no writable folder that only this user can enter. */
export function openSocketFolder(): string | undefined {
  const stateFolder = findStateFolder()
  if (stateFolder === undefined || process.getuid === undefined) return undefined
  let folder = join(stateFolder, 'sockets')
  if (Buffer.byteLength(folder) > maxFolderBytes)
    folder = `/tmp/settee-${createHash('sha256').update(folder).digest('hex').slice(0, 16)}`
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    const status = lstatSync(folder)
    const isPrivate = status.uid === process.getuid() && (status.mode & 0o077) === 0
    return status.isDirectory() && isPrivate ? folder : undefined
  } catch {
    return undefined
  }
}
