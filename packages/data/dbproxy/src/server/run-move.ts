/** Runs a table move with the settings of a proxy. It connects only to the databases. */
import { several, systemClock } from '@settee/kit/internal'
import { compileRules } from '../core/layout.ts'
import type { Rules } from '../core/rules.ts'
import { finishMove, moveStatus, moveTables, type MoveStatus } from '../move/move.ts'
import { openShard } from '../shards/shard.ts'
import { openDatabases } from './databases.ts'
import { limitsOf, type ProxySettings } from './settings.ts'

export interface MoveRequest {
  readonly step: 'forward' | 'back' | 'finish' | 'status'
  readonly onProgress: (message: string) => void
  readonly signal: AbortSignal
}

/** @throws SETTEE_DBPROXY_BAD_OPTION, SETTEE_DBPROXY_MOVE_FAILED, SETTEE_DBPROXY_SCHEMA_DIFFERS. */
export async function runMove(
  rules: Rules,
  settings: ProxySettings,
  { step, signal, onProgress }: MoveRequest,
): Promise<void> {
  const { dialect, pools } = await openDatabases(settings, rules)
  const sharedOptions = {
    dialect,
    rulesName: rules.name,
    limits: limitsOf(settings),
    clock: systemClock,
  }
  const shards = rules.shards.map((name) =>
    openShard({ ...sharedOptions, name, pools: pools[name]! }),
  )
  const options = { dialect, rules: compileRules(rules), shards, onProgress, signal }
  try {
    if (step === 'status') onProgress(describeStatus(await moveStatus(options)))
    else if (step === 'finish') {
      await finishMove(options)
      onProgress(
        `to apply the changed rules, run settee apply with --in-place ${options.rules.moving.join()}`,
      )
    } else {
      const { copied, replayed, compared } = await moveTables({ ...options, direction: step })
      const counts = `${several(copied, 'row')} copied, ${replayed} replayed, ${compared} compared`
      onProgress(`${counts}; the move can be reverted until you run settee dbproxy move --finish`)
    }
  } finally {
    await Promise.all(shards.map((shard) => shard.close()))
  }
}

function describeStatus({ tables, side, stage, backlog }: MoveStatus): string {
  const location = side === 'from' ? 'the old shards ("from")' : 'the new shards'
  return `${tables.join(', ')}: served from ${location}; stage: ${stage}; backlog: ${several(backlog, 'change')}`
}
