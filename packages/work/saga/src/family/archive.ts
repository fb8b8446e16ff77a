/** Opens the archive of ended sagas or workflows, on every node of a cluster. */
import type { AppContext } from '@settee/boot/internal'
import {
  createModuleArchive,
  type Archive,
  type archiveSettings,
} from '@settee/boot/internal/archive'
import type { Config } from '@settee/kit/internal'
import { historyCompleteSince, historyOf, type Firing } from '@settee/scheduler/internal/module'
import { isOfKind } from './kind.ts'
import type { Monitor } from './monitor.ts'

export function createArchive(
  ctx: AppContext,
  settings: Config<typeof archiveSettings>,
  { kind, scheduler: { state, replica } }: Monitor,
): Archive<Firing> {
  const listRestored = () => {
    const jobs = [...state.jobs.values()].filter(({ name }) => isOfKind(kind, name))
    return {
      items: jobs.flatMap((job) => historyOf(state, job)).filter((one) => !one.memory?.isTrimmed),
      completeSince: jobs.reduce((at, job) => Math.max(at, historyCompleteSince(state, job)), 0),
    }
  }
  const { name, codec } = kind
  const archive = createModuleArchive(ctx, settings, { name, codec, listRestored })
  replica.observe(archive)
  return archive
}
