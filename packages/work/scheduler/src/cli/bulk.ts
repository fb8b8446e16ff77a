/** Finds out which firings `settee job retry` and `settee job cancel` would change. */
import { confirmBulkAction } from '@settee/boot/internal/cli'
import { several } from '@settee/kit/internal'
import { jobApi } from '../api.ts'

export function confirmFirings(verb: 'retry' | 'cancel'): ReturnType<typeof confirmBulkAction> {
  return confirmBulkAction(async ({ job, firing, dead = true, all, listed: given }, client) => {
    if (firing !== undefined || given !== undefined || dead === all) return undefined
    const filter = { job, only: dead ? 'dead' : undefined, limit: 10 }
    const {
      openCount: count = 0,
      items,
      listed,
    } = await client.call(jobApi.methods.firings, filter)
    const subject = `${verb} ${several(count, dead ? 'dead firing' : 'firing')}`
    const sample = items.slice(0, count).map(({ id }) => String(id))
    return { subject, count, sample, bounds: { listed } }
  })
}
