/** Takes backups of a running control plane. The backup code is loaded at the first request. */
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { defineModule, type Module } from '@settee/boot/internal'
import { messageOf } from '@settee/kit/internal'
import { serverError } from '../errors.ts'
import { backupApi } from './api.ts'
import {
  refuseHalfRepaired,
  refuseHalfRestored,
  refuseJournalMismatch,
  restoredMarkName,
} from './folder.ts'
import { findKeyIncidents, noteBackup } from './key-watch.ts'

export const backup: Module = defineModule({
  name: 'backup',
  summary: 'Exports all state as one file.',
  api: backupApi,
  cli: () => import('./cli.ts'),
  create(ctx) {
    if (ctx.dataDir !== null) {
      refuseHalfRestored(ctx.dataDir)
      refuseHalfRepaired(ctx.dataDir)
      refuseJournalMismatch(ctx.dataDir, ctx.cluster !== undefined)
      const restoredMark = join(ctx.dataDir, restoredMarkName)
      if (existsSync(restoredMark)) rmSync(restoredMark)
    }
    let isBusy = false
    function refuseIfBusy(): void {
      if (isBusy) throw serverError('SETTEE_BACKUP_BUSY', 'another backup is in progress')
    }
    /**
     * The stream starts only after the change log entry for this backup is written, so that the
     * backup contains the complete entry.
     */
    async function* streamBackup(archive: boolean): AsyncGenerator<Uint8Array> {
      refuseIfBusy()
      isBusy = true
      const change = ctx.changes
        .list(Infinity)
        .find(({ module, outcome }) => module === 'backup' && outcome === 'done')
      try {
        yield* (await import('./take.ts')).takeOnline(ctx, { archive })
        await noteBackup(ctx)
      } catch (error) {
        ctx.log.warn(error)
        if (change)
          await ctx.changes
            .settle(change.id, { outcome: 'failed', refusal: messageOf(error) })
            .catch(ctx.log.warn)
        throw error
      } finally {
        isBusy = false
      }
    }
    return {
      incidents: () => findKeyIncidents(ctx),
      handlers: {
        take({ archive }, { describe }) {
          refuseIfBusy()
          describe({ message: 'requested a backup' })
          return process
            .getBuiltinModule('node:stream/web')
            .ReadableStream.from(streamBackup(archive !== false))
        },
      },
    }
  },
})
