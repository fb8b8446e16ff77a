/** Takes a retired application off the lists. Its history stays. */
import type { ApiCall } from '@settee/boot/internal'
import type { Release } from '../api.ts'
import type { Document } from '../core/store.ts'
import { refused } from '../errors.ts'
import type { Components } from '../server/components.ts'
import { commitVersion, type PublishOptions } from '../server/publish.ts'
import { contentOf, parseValues } from '../server/values.ts'
import { formatCommand } from './read-model.ts'

/** The stored mark alone does not decide, because releases before 0.4.0 did not clear it. */
export function isForgotten({ tracker }: Components, document: Document): boolean {
  const isUnused = tracker.sessionsOf(document.key).length + countValues(document) === 0
  return document.isForgotten === true && isUnused
}

export async function forget(
  components: Components,
  document: Document,
  request: PublishOptions & { readonly force: boolean },
  call: ApiCall,
): Promise<Release> {
  const { store, tracker } = components
  const { key } = document
  const instanceCount = tracker.sessionsOf(key).length
  if (instanceCount > 0) {
    throw refused(
      `"${key.dataId}" has running instances (${instanceCount}); stop them before you forget it`,
    )
  }
  const valueCount = countValues(document)
  if (valueCount > 0 && !request.force && !request.dryRun) {
    const command = formatCommand('forget', document)
    throw refused(
      `"${key.dataId}" has published values (${valueCount}); list them with ${command} --dry-run, or unset them by adding --force`,
    )
  }
  let description: Parameters<ApiCall['describe']>[0] | undefined
  const describe: ApiCall['describe'] = (one) => call.describe((description = one))
  const release = await commitVersion(components, document, null, request, { ...call, describe })
  if (request.dryRun) return release
  await store.commit({ kind: 'declare', key, declared: store.get(key).declared, isForgotten: true })
  call.describe({ ...description, message: `forgot the application "${key.dataId}"` })
  return release
}

function countValues(document: Document): number {
  return Object.keys(parseValues(contentOf(document))).length
}
