/** The settings of partitions. They apply only with `--journal` in PostgreSQL or MySQL. */
import type { Config, ConfigSchema } from '@settee/kit/internal'
import * as v from 'valibot'
import { maxPartitions } from '../protocol/partition-map.ts'

export const topLevelSettings = {
  partitions: {
    type: 'integer',
    default: 1,
    schema: v.pipe(v.number(), v.minValue(1), v.maxValue(maxPartitions)),
    summary:
      'Number of journals for jobs, sagas and workflows, each with its own leader. A cluster grows to this number, and never shrinks.',
  },
} as const satisfies ConfigSchema

export const settings = {
  port: {
    type: 'port',
    default: 0,
    summary:
      "Port on which applications reach this node's partitions, on --job.host; 0 takes a free port, which applications discover.",
  },
  placement: {
    type: 'string',
    default: 'even',
    schema: v.picklist(['even', 'load'], 'must be even or load'),
    summary:
      'Which nodes lead partitions: "even" uses all, and "load" only as many as the load needs, which saves CPU time. Set the same on all nodes.',
  },
  'consolidate-after': {
    type: 'durationMs',
    default: 300_000,
    schema: v.pipe(v.number(), v.minValue(1000, 'must be at least 1s')),
    summary:
      'With --partition.placement load, how long the load must be low before one node fewer leads.',
  },
  journals: {
    type: 'secret',
    default: '',
    summary:
      'Databases of partitions that are not in that of --journal, as "3=postgres://… 4-5=postgres://…"; set the same on all nodes.',
  },
  'accept-loss': {
    type: 'string',
    default: '',
    schema: v.pipe(v.string(), v.regex(/^([1-9]\d?=\d{1,9}(,|$))*$/, 'must look like 3=1,5=2')),
    summary:
      'Losses of commits to accept in partitions other than 0, as PARTITION=NUMBER from the error messages, comma-separated.',
  },
} as const satisfies ConfigSchema

export type PartitionSettings = Config<typeof settings>
