/** Opens the archive of ended sagas, on every node of a cluster. `module.ts` adds each ended saga. */
import type { AppContext } from '@settee/boot/internal'
import {
  createModuleArchive,
  type Archive,
  type archiveSettings,
} from '@settee/boot/internal/archive'
import type { Config } from '@settee/kit/internal'
import { historyCompleteSince, historyOf, isSaga } from '@settee/scheduler/internal/module'
import type { Firing, Scheduler } from '@settee/scheduler/internal/module'
import { sagaCodec } from './archive-codec.ts'

export type SagaArchive = Archive<Firing>

export function createSagaArchive(
  ctx: AppContext,
  settings: Config<typeof archiveSettings>,
  { state, replica }: Scheduler,
): SagaArchive {
  const listRestored = () => {
    const jobs = [...state.jobs.values()].filter(({ name }) => isSaga(name))
    return {
      items: jobs.flatMap((job) => historyOf(state, job)),
      completeSince: jobs.reduce((at, job) => Math.max(at, historyCompleteSince(state, job)), 0),
    }
  }
  const archive = createModuleArchive(ctx, settings, {
    name: 'saga',
    codec: sagaCodec,
    listRestored,
  })
  replica.observe(archive)
  return archive
}
