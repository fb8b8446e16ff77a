/** They matter only with `--journal`. */
import type { Config, ConfigSchema } from '@settee/kit'
import { hostSetting } from '@settee/kit'
import * as v from 'valibot'

export const settings = {
  host: { ...hostSetting, summary: 'Address for the other nodes.' },
  port: { type: 'port', default: 7092, summary: 'Port for the other nodes.' },
  advertise: {
    type: 'string',
    default: '',
    summary: 'Name or host:port at which others reach this node; without it, as bound or hostname.',
  },
  lease: {
    type: 'durationMs',
    default: 1500,
    schema: v.pipe(v.number(), v.minValue(500, 'must be at least 500ms')),
    summary: 'Silence of the leader after which another node takes over; the same on all nodes.',
  },
  'checkpoint-size': {
    type: 'sizeBytes',
    default: 32 * 2 ** 20,
    summary: 'Growth of the journal after which all state is written anew and old rows go.',
  },
  'accept-loss': {
    type: 'integer',
    default: 0,
    summary: 'Goes on although the database has lost commits; the refusal names the number.',
  },
  'accept-risks': {
    type: 'string',
    default: '',
    schema: v.pipe(
      v.string(),
      v.regex(/^((unflushed|asynchronous)(,|$))*$/, 'must be unflushed, asynchronous or both'),
    ),
    summary: 'Ways of the database to lose commits that need nobody: unflushed,asynchronous.',
  },
} as const satisfies ConfigSchema

export type ClusterSettings = Config<typeof settings>
