/**
 * The admin API of sharding: the rule sets that the control plane stores, and the reports of
 * proxies and sharded pools.
 */
import {
  withPreconditions,
  Applied,
  forOperators,
  requestFields,
  type Shown,
} from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

const { text, dryRun, ifVersion } = requestFields

const name = text('Name of the rule set.')
const rules = v.record(v.string(), v.unknown())

const shortText = v.pipe(v.string(), v.maxLength(1000))
const finiteNumber = v.pipe(v.number(), v.finite())
const listOf = <Item extends v.GenericSchema>(item: Item, max: number) =>
  v.pipe(v.array(item), v.maxLength(max))

/** A `scatter` statement reads several shards, and a `cross` statement writes to several shards. */
const Route = v.picklist(['one', 'scatter', 'cross', 'refused'])
export type Route = Shown<v.InferOutput<typeof Route>>

const StatementCounts = v.object({
  one: finiteNumber,
  scatter: finiteNumber,
  cross: finiteNumber,
  refused: finiteNumber,
  globalCommits: finiteNumber,
})
export type StatementCounts = Shown<v.InferOutput<typeof StatementCounts>>

/** `text` is a digest, without values. */
const NotableStatement = v.object({
  text: shortText,
  route: Route,
  reason: shortText,
  count: finiteNumber,
  sumMs: finiteNumber,
  lastAt: finiteNumber,
})
export type NotableStatement = Shown<v.InferOutput<typeof NotableStatement>>

const ReplicaStatus = v.object({
  name: shortText,
  state: v.picklist(['primary', 'readable', 'behind', 'unused', 'down']),
  lagMs: v.nullable(finiteNumber),
})
export type ReplicaStatus = Shown<v.InferOutput<typeof ReplicaStatus>>

const MoveProgress = v.object({
  side: v.picklist(['from', 'to']),
  stage: v.picklist(['declared', 'installing', 'copying', 'copied', 'paused', 'finished']),
  /** The row counts are estimates of the database servers. */
  tables: v.array(
    v.object({
      name: shortText,
      from: v.array(shortText),
      to: v.array(shortText),
      servedRows: finiteNumber,
      copiedRows: finiteNumber,
      backlog: finiteNumber,
    }),
  ),
})
export type MoveProgress = Shown<v.InferOutput<typeof MoveProgress>>

const activity = {
  counts: StatementCounts,
  statements: listOf(NotableStatement, 100),
  move: v.nullable(MoveProgress),
  /** Why `move` is missing or out of date. Empty if there is no problem. */
  moveProblem: forOperators(shortText),
}
const shard = { name: shortText, statementCount: finiteNumber, replicas: v.array(ReplicaStatus) }

export const EngineReport = v.object({
  rules: shortText,
  shards: v.array(v.object({ ...shard, primary: shortText, isDown: v.boolean() })),
  ...activity,
})
export type EngineReport = Shown<v.InferOutput<typeof EngineReport>>

const ShardingStatus = v.object({
  name: shortText,
  applications: v.array(v.object({ name: shortText, instanceCount: finiteNumber })),
  /**
   * A shard has several `primaries` while the reporters disagree on which server is its primary.
   */
  shards: v.array(
    v.object({
      ...shard,
      primaries: v.array(shortText),
      reporterCount: finiteNumber,
      downCount: finiteNumber,
    }),
  ),
  ...activity,
})
export type ShardingStatus = Shown<v.InferOutput<typeof ShardingStatus>>

const contract = defineContract('settee.Sharding', {
  list: method({
    http: 'GET /rules',
    summary: 'List the sharding rule sets, which assign rows to shards.',
    request: v.object({}),
    response: v.array(
      v.object({
        name: v.string(),
        version: v.number(),
        shardCount: v.number(),
        tableCount: v.number(),
      }),
    ),
  }),
  show: method({
    http: 'GET /rules/:name',
    role: 'service',
    summary: 'Show a rule set, as proxies and applications load it at startup.',
    request: v.object({ name }),
    response: v.object({ version: v.number(), rules }),
  }),
  set: method({
    http: 'POST /rules/:name',
    role: 'admin',
    summary: 'Create or replace a rule set. Refused if existing rows would become unreachable.',
    applies: 'sharding',
    request: v.object({
      name,
      values: rules,
      inPlace: v.optional(
        text(
          'Comma-separated tables that are empty, or whose rows are already on the shards of their new rule.',
          8000,
        ),
        '',
      ),
      ifVersion,
      dryRun,
    }),
    response: Applied,
  }),
  status: method({
    http: 'GET /status',
    summary:
      'Show the shards, replicas, table moves, and cross-shard and refused statements of each rule set in use.',
    request: v.object({}),
    response: v.array(ShardingStatus),
  }),
})

export const shardingApi = withPreconditions(contract, {
  set: {
    read: 'show',
    request: (rules) => ({ name: rules.name }),
    select: ({ version }) => version,
  },
})
