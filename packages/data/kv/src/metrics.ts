/** The metrics of a node of the key-value store. Each node reports its own replica of a range. */
import { defineMetrics } from '@settee/kit/internal'

const labels = ['range'] as const

export const metrics = defineMetrics({
  settee_kv_range_bytes: {
    type: 'gauge',
    summary: 'Size of a range, as it counts towards its limit.',
    unit: 'bytes',
    labels,
  },
  settee_kv_range_limit_bytes: {
    type: 'gauge',
    summary: 'Size above which a range refuses writes that enlarge it.',
    unit: 'bytes',
    labels,
  },
  settee_kv_keys: { type: 'gauge', summary: 'Keys in a range.', labels },
  settee_kv_leases: {
    type: 'gauge',
    summary: 'Leases in a range, including those of locks and of keys that expire.',
    labels,
  },
  settee_kv_locks: { type: 'gauge', summary: 'Held locks in a range.', labels },
  settee_kv_watches: {
    type: 'gauge',
    summary: 'Watches that wait on this node for a change in a range.',
    labels,
  },
  settee_kv_revision: { type: 'gauge', summary: 'Revision of a range on this node.', labels },
  settee_kv_has_leader: {
    type: 'gauge',
    summary: '1 if this node knows a leader of a range, otherwise 0.',
    labels,
  },
  settee_kv_lag_entries: {
    type: 'gauge',
    summary: 'Committed entries of a range that this node has not applied.',
    labels,
  },
})
