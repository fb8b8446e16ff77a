/**
 * What the writer and the reader of the fixtures of a node without a disk share. An archive holds:
 *
 *     journal.sql     the schema of the killed node: its journal, rows, archives and messages
 *     bank.sql        the application's tables, triggers and undo logs
 *     backup.settee   a backup of that journal
 *     restored/       the folder that `settee restore` has made of the backup
 */
import { credentials } from '../data/shop.ts'
import { anyPorts, type Api } from '../processes.ts'

/** The work of the first round is in the snapshots, and that of the second in the logs. */
export const rounds = ['early', 'late'] as const
export type Round = (typeof rounds)[number]

export interface Xids {
  /** It has begun with a reserved xid. */
  readonly open: string
  /** It is reserved, and has not begun. */
  readonly unused: string
  /** When `unused` expires and `open` times out, in ms since the Unix epoch. */
  readonly reservedUntil: number
  /** Its rollback has undone one branch, and has stopped at a row that someone else has changed. */
  readonly stopped: string
}

export interface RoundRecord {
  readonly xids: Xids
  /** The idempotency keys of the attempts that were running, by the name of their work. */
  readonly keys: Readonly<Record<string, string>>
}

export interface DisklessRecord extends Readonly<Record<Round, RoundRecord>> {
  readonly clusterPort: number
  readonly resourceId: string
  /** The application's rows before the transactions, by table. */
  readonly rows: Readonly<Record<string, readonly string[]>>
}

export interface RunningNode {
  readonly url: string
  readonly remotingAddress: string
  readonly api: Api
}

export const nodeEnv: Readonly<Record<string, string>> = {
  SETTEE_CONFIG_KEY: credentials.configKey,
}

export const nodeFlags: readonly string[] = [
  ...anyPorts,
  '--remoting.enabled',
  '--remoting.vip-channel=false',
  '--mq.min-free=64MiB',
  // The archives must not expire while the fixture grows older.
  ...['tx', 'saga', 'workflow'].map((name) => `--${name}.archive-age=forever`),
]
