/** The flags of `settee kv`, and their names in the store's error messages. */
import { processSettings, tlsSettings, tokenSettings } from '@settee/boot/internal'
import { booleanOption } from '@settee/boot/internal/cli'
import { isSetteeError, type Config } from '@settee/kit/internal'
import { defaultLimits, defaultMaxWaiters, defaultMaxWatches } from './server/limits.ts'
import type { KvServerOptions } from './server/server.ts'

const text = (summary: string) => ({ type: 'string', default: '', summary }) as const
const secret = (summary: string) => ({ type: 'secret', default: '', summary }) as const
const size = (bytes: number, summary: string) =>
  ({ type: 'sizeBytes', default: bytes, summary }) as const
const count = (value: number, summary: string) =>
  ({ type: 'integer', default: value, summary }) as const

export const clientOptions = {
  'kv.url': secret('URL of the store: raft://HOST:PORT,…'),
  token: secret('Token of the store.'),
  'token-file': text('File that holds the value of --token.'),
  ...tlsSettings,
  timeout: { type: 'durationMs', default: 10_000, summary: 'Maximum time for each request.' },
  json: booleanOption('Print the answer as JSON.'),
} as const

/** The flags that `kv serve` passes to the application around the node. */
export const appOptions = {
  token: secret('Token of nodes and clients. With NEW,OLD both are accepted.'),
  ...tokenSettings,
  ...tlsSettings,
  'tls.check-every': processSettings['tls.check-every'],
  'allow-plaintext': text('Networks that may connect without TLS, such as raft=10.1.0.0/16.'),
  'admission.max-connections': processSettings['admission.max-connections'],
  'admission.max-connects': processSettings['admission.max-connects'],
  'admission.max-failures': processSettings['admission.max-failures'],
  'admission.handshake-limit': processSettings['admission.handshake-limit'],
  'http.host': { type: 'string', default: '127.0.0.1', summary: 'Address of the HTTP port.' },
  'http.port': {
    type: 'port',
    default: 0,
    summary: 'HTTP port for /health, /ready and /metrics; 0 takes a free port.',
  },
} as const

const limitOptions = {
  'kv.max-key-size': size(defaultLimits.maxKeyBytes, 'Maximum size of a key or a name.'),
  'kv.max-value-size': size(defaultLimits.maxValueBytes, 'Maximum size of a value.'),
  'kv.max-operations': count(
    defaultLimits.maxOperations,
    'Maximum conditions of a transaction, and operations in each branch.',
  ),
  'kv.max-scan-size': size(defaultLimits.maxScanBytes, 'Maximum size that a range adds to a page.'),
  'kv.max-range-size': size(defaultLimits.maxRangeBytes, 'Maximum size of a range.'),
  'kv.history-size': size(defaultLimits.historyBytes, "Size of a range's history for watches."),
  'kv.max-watches': count(defaultMaxWatches, 'Maximum watches in a range.'),
  'kv.max-waiters': count(defaultMaxWaiters, 'Maximum lock requests that wait in a range.'),
  'kv.max-waiting-calls': count(65_536, 'Maximum writes, and reads, that wait in a range.'),
  'kv.max-write-size': size(
    0,
    'Maximum size of a whole write; 0 means 5MiB, or 1MiB more than the largest value.',
  ),
  'kv.snapshot-after': size(
    16 * 2 ** 20,
    "Size of a range's new log entries that starts a snapshot.",
  ),
  'kv.max-retained-size': size(
    64 * 2 ** 20,
    'Maximum size of the log entries that a range keeps for followers after a snapshot.',
  ),
  'kv.election-timeout': {
    type: 'durationMs',
    default: 1000,
    summary: 'Time without a leader after which a node starts an election. The same on each node.',
  },
} as const

/** The library's name of each limit. */
const limitNames = {
  'kv.max-key-size': 'limits.maxKeyBytes',
  'kv.max-value-size': 'limits.maxValueBytes',
  'kv.max-operations': 'limits.maxOperations',
  'kv.max-scan-size': 'limits.maxScanBytes',
  'kv.max-range-size': 'limits.maxRangeBytes',
  'kv.history-size': 'limits.historyBytes',
  'kv.max-watches': 'maxWatches',
  'kv.max-waiters': 'maxWaiters',
  'kv.max-waiting-calls': 'maxWaitingCalls',
  'kv.max-write-size': 'maxEntryBytes',
  'kv.snapshot-after': 'snapshotAfterBytes',
  'kv.max-retained-size': 'maxRetainedBytes',
  'kv.election-timeout': 'electionTimeoutMs',
} as const satisfies Record<keyof typeof limitOptions, string>

export const serveOptions = {
  'kv.name': text('Name of this node in --kv.url.'),
  'kv.url': secret('The members, the same on each node: raft://NAME=HOST:PORT,…'),
  data: text("Folder for this node's data."),
  'kv.split-keys': text('First keys of further ranges, comma-separated. Fixed at the first start.'),
  'kv.join': booleanOption('With an empty folder, wait until settee kv add-member adds this node.'),
  'kv.replace': booleanOption('With an empty folder, replace the member of the same name.'),
  host: text("Interface to listen on. Empty means the node's host in --kv.url."),
  ...appOptions,
  ...limitOptions,
  'kv.control-plane': text(
    'URL of the control plane whose access rules and service tokens apply; empty means none.',
  ),
  'kv.control-plane-token': secret('Token for that control plane; empty means --token.'),
  'access.without-rules': {
    type: 'string',
    default: 'auto',
    summary: 'What happens to requests while the access rules are unknown: allow, refuse or auto.',
  },
  'kv.max-lag': count(10_000, 'Maximum committed entries of a range that a ready node lacks.'),
} as const

export type ServeOptions = Config<typeof serveOptions>

const historyOptions = {
  'kv.name': serveOptions['kv.name'],
  'kv.url': secret('This node as for kv serve: raft://NAME=HOST:PORT,…'),
  data: serveOptions.data,
  history: count(0, 'Number of the new history, in place of the clock; 0 means the clock.'),
  json: clientOptions.json,
} as const
const allowMissingRanges = booleanOption('Leave a range empty that the folder has never received.')

export const backupOptions = {
  ...clientOptions,
  'from-folder': text('Folder of a stopped node to read in place of the running store.'),
  'allow-missing-ranges': allowMissingRanges,
} as const

export const restoreOptions = {
  ...historyOptions,
  'kv.cluster': {
    type: 'string',
    default: 'default',
    summary: 'The option cluster of a node that your own program starts.',
  },
} as const

export const recoverOptions = {
  ...historyOptions,
  yes: booleanOption(
    'Confirm the recovery. Without it, the command only shows what the folder has.',
  ),
  'allow-missing-ranges': allowMissingRanges,
  host: serveOptions.host,
  token: clientOptions.token,
  'token-file': clientOptions['token-file'],
  ...tlsSettings,
  'allow-plaintext': appOptions['allow-plaintext'],
} as const

export function readLimitFlags(options: Config<typeof limitOptions>): Partial<KvServerOptions> {
  const limits: Record<string, number> = {}
  const others: Record<string, number> = {}
  for (const [flag, name] of Object.entries(limitNames)) {
    const value = options[flag as keyof typeof limitNames]
    if (name.startsWith('limits.')) limits[name.slice('limits.'.length)] = value
    else if (name !== 'maxEntryBytes' || value !== 0) others[name] = value
  }
  return { ...others, limits }
}

/** Rethrows an error of the library with flags in place of its option names. */
export function throwWithFlagNames(error: unknown): never {
  if (isSetteeError(error)) error.message = nameFlags(error.message)
  throw error
}

/** Replaces the library's options and methods in a message with flags and commands. */
export function nameFlags(message: string): string {
  return Object.entries(limitNames)
    .reduce((text, [flag, name]) => text.replaceAll(name, `--${flag}`), message)
    .replace(/^the option members /, 'the list of members in --kv.url ')
    .replace('use changeMembers', 'use settee kv add-member or remove-member')
    .replace('for changeMembers', 'for settee kv add-member')
    .replaceAll(/\b(join|replace): true/g, '--kv.$1')
    .replace('recoverCluster has', 'the recovery has')
    .replace('set the option on one node only', 'recover one node only')
    .replaceAll('splitKeys', '--kv.split-keys')
    .replace(/^name must/, '--kv.name must')
    .replace(/(?<=names? in )members|members(?= must name)|the URL of a cluster/, '--kv.url')
    .replace('`token`', '--token')
    .replace('`host`', '--host')
    .replace('`tls`', '--tls.cert, --tls.key and --tls.ca')
    .replace('`allowPlaintext`', '--allow-plaintext raft=NETWORK')
}
