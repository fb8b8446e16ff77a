/**
 * `--db sharded`: spreads the orders over several databases, transparently to the order service.
 */
import { defineRules } from '@settee/dbproxy'
import { sharded, type ShardedPool } from '@settee/dbproxy/postgres'
import type { Tx } from '@settee/tx'
import type { Pool } from 'pg'

export const rules = defineRules({
  name: 'shop',
  shards: ['s0', 's1', 's2', 's3'],
  tables: {
    orders: { key: 'order_id', type: 'text', hash: ['s0', 's1', 's2', 's3'] },
    order_returns: { key: 'order_id', type: 'text', hash: ['s0', 's1', 's2', 's3'] },
  },
})

/** @param pools the pools of the shards in the order of `rules`, each wrapped by `at` or `xa`. */
export function shardOrders(tx: Tx, [s0, s1, s2, s3]: readonly Pool[]): ShardedPool<Pool> {
  return sharded({ rules, pools: { s0: s0!, s1: s1!, s2: s2!, s3: s3! }, tx })
}
