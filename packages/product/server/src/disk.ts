/** Reports a disk of `--data` that is stalled or full, once for all modules that use it. */
import { defineModule, type Incident, type Module } from '@settee/boot/internal'
import { bootCatalog } from '@settee/boot/internal/messages'
import { conditionOf, diskStallMs, DiskWatch } from '@settee/journal/internal'

export const disk: Module = defineModule({
  name: 'disk',
  summary: 'Reports a disk that is stalled or full.',
  create(ctx) {
    const { dataDir: dir, cluster, meter, log, clock } = ctx
    if (dir === null) return {}
    const watch = new DiskWatch({ dir, meter, log: cluster === undefined ? log : undefined })
    const lifecycle = { start: async () => watch.start(), stop: async () => watch.stop() }
    // A node gets only the metric. The cluster checks its disk, and moves the leadership away.
    if (cluster !== undefined) return lifecycle
    const journal = conditionOf(ctx.journal)!
    let fullSince: number | undefined

    function* listIncidents(): Generator<Omit<Incident, 'module'>> {
      if (watch.stall !== undefined) yield { ...watch.stall, page: '/' }
      const problem = journal.fullReason
      if (problem === undefined) return void (fullSince = undefined)
      const since = (fullSince ??= clock.now())
      const values = { problem }
      yield { id: 'disk:full', kind: 'diskFull', message: problem, values, since, page: '/' }
    }

    return {
      ...lifecycle,
      incidents: () => [...listIncidents()],
      // The queue or the archive may be on a disk of its own, and other work then still succeeds.
      notReadyReason: () =>
        watch.stall !== undefined && journal.pendingFlushMs >= diskStallMs
          ? bootCatalog.format('boot.diskStalled', { seconds: diskStallMs / 1000 })
          : undefined,
    }
  },
})
