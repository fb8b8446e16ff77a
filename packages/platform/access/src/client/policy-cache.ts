/** The last policy on disk, so that a process can start without the control plane. It has no secret. */
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  createVersionedLayout,
  FileCache,
  findCopyFolder,
  type AppContext,
} from '@settee/boot/internal'
import { hashText, messageOf } from '@settee/kit/internal'
import { policyFormat, type CachedPolicy } from '../core/policy.ts'

const layout = createVersionedLayout({ field: 'policy', version: policyFormat })

/** Returns undefined if the process has no cache folder. */
export function findPolicyCache(ctx: AppContext): FileCache<CachedPolicy> | undefined {
  const folder = findCopyFolder(ctx)
  if (folder === undefined) return undefined
  const { dir, isShared } = folder
  const sources = hashText(isShared ? ctx.controlPlane.urls.toSorted().join() : '')
  const path = join(dir, `access-${encodeURIComponent(ctx.identity.name)}-${sources}.json`)
  return new FileCache({
    path,
    layout,
    isShared,
    onIgnored: (reason) =>
      ctx.log.warn(`the cache of the access rules "${path}" is ignored: ${reason}`),
    onWriteFailed(error, isRepeated) {
      const message = `the cache of the access rules cannot be written: ${messageOf(error)}; choose another folder with --config.copy-dir`
      if (!isRepeated) ctx.log.warn(message)
    },
  })
}

/** Copies the file, whose revocations an operator may need. Returns a sentence about the copy. */
export async function keepCopy({ path }: FileCache<CachedPolicy>): Promise<string> {
  const copyPath = `${path}.other`
  return copyFile(path, copyPath).then(
    () => `a copy is in "${copyPath}"`,
    (error: unknown) => `it could not be copied (${messageOf(error)})`,
  )
}
