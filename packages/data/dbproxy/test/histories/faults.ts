/**
 * The faults that the histories must find. As the `--import` of a process, this module plants the
 * one that PLANTED_FAULT names.
 */
import { registerHooks } from 'node:module'
import { defineBugs, findBug, readPatched } from '@settee/sim/planted-bug'

export const faults = defineBugs(['dbproxy'], {
  'no-pause': [
    'tx/src/core/phase-two',
    'if (!this.mayCall(transaction)) return true',
    '',
    { caughtBy: ['atomic read', 'one order', 'balance'] },
  ],
  'snapshot-per-shard': [
    'engine/transaction-snapshot',
    "if (isCrossing && this.#level === 'repeatable read') {",
    "if (isCrossing || isFirst) {} else if (isCrossing && this.#level === 'repeatable read') {",
    { caughtBy: ['atomic read', 'one order', 'balance'] },
  ],
  'commit-not-awaited': [
    'tx/src/server/coordinator',
    'if (isInProgress) this.#settleWaiters.add(xid, reply)',
    'if (status === GlobalStatus.Rollbacking) this.#settleWaiters.add(xid, reply)',
    {
      morePatches: [
        ['tx/src/server/commit-requests', 'shell.snapshots.findInvisibleCommit(xid)', 'null'],
      ],
      caughtBy: ['visible commit'],
    },
  ],
  'unique-race': [
    'engine/claim-keys',
    'await waitForHolders(',
    'void ((..._) => {})(',
    { caughtBy: ['unique key'] },
  ],
  'serializable-accepted': [
    'engine/transaction-snapshot',
    'throw this.#serializableError(readShards)',
    'return',
    { caughtBy: ['serializable'] },
  ],
  'any-database': [
    'postgres/wire/server',
    'checkDatabase(options.engine, request.database)',
    '',
    { caughtBy: ['login'] },
  ],
  'half-migration': [
    'engine/run-steps',
    'for (const name of change.shards) {',
    'for (const name of isResumed ? [] : change.shards) {',
    { caughtBy: ['schema change'] },
  ],
})

const name = process.env['PLANTED_FAULT']
if (name !== undefined) {
  const fault = findBug(faults, name)
  registerHooks({
    load(url, context, nextLoad) {
      const patch = fault.patches.find(({ path }) => url.endsWith(path))
      if (patch === undefined) return nextLoad(url, context)
      return {
        format: 'module-typescript',
        source: readPatched(patch.path, fault),
        shortCircuit: true,
      }
    },
  })
}
