/** The commands `settee kv …`. They contact the store directly, and load Raft only when they run. */
import { buffer } from 'node:stream/consumers'
import { openAdmission } from '@settee/boot/internal'
import {
  booleanOption,
  cliError,
  defineCommand,
  onStopSignal,
  print,
} from '@settee/boot/internal/cli'
import { readToken } from '@settee/boot/internal/token-files'
import { printError, printJson, usageError, write, type ModuleCli } from '@settee/boot/internal/cli'
import { isSetteeError, several, systemClock, type Config } from '@settee/kit/internal'
import type { KvClient } from './types.ts'
import {
  backupOptions,
  clientOptions,
  recoverOptions,
  restoreOptions,
  serveOptions,
  throwWithFlagNames,
} from './options.ts'
import { quoteIfNeeded, renderKeys, renderLocks, renderStatus } from './cli/output.ts'
import { connect, describeKey, encodeValue, listKeys, listLocks } from './admin/reports.ts'
import { readStoreStatus } from './admin/reports.ts'

/** The flags that a verb has if its usage names them. */
const verbOptions = {
  limit: { type: 'integer', default: 100, summary: 'Maximum number of rows.' },
  stdin: booleanOption('Read the bytes of the value from standard input.'),
  prefix: booleanOption('Delete all keys that begin with KEY. Needs --yes.'),
  yes: booleanOption('Confirm --prefix. The keys cannot be restored.'),
} as const

type Options = Config<typeof clientOptions & typeof verbOptions>
/** Resolves with the answer as JSON and as text, unless it has printed its own. */
type Run = (store: KvClient, words: string[], options: Options) => Promise<[object, string] | void>

/** @param usage the verb, its arguments with the optional ones in brackets, and its flags. */
function define(usage: string, summary: string, run: Run) {
  const [verb, ...names] = usage.split(' ').filter((word) => !word.startsWith('--'))
  const flags = Object.entries(verbOptions).filter(([name]) => usage.includes(`--${name}`))
  return defineCommand({
    words: `kv ${verb}`,
    arguments: names.join(' '),
    summary,
    options: { ...(Object.fromEntries(flags) as typeof verbOptions), ...clientOptions },
    async run({ options, positional: [...words], isJson }) {
      if (words.length > names.length || /^[A-Z]/.test(names[words.length] ?? ''))
        throw usageError(`usage: settee kv ${[verb, ...names].join(' ')}`)
      // Node replaces invalid UTF-8 in an argument, which would name another key or value.
      if (words.join().includes('\ufffd')) throw usageError('an argument is not UTF-8')
      const { 'kv.url': url, timeout: timeoutMs } = options
      if (url.isEmpty) throw usageError('give --kv.url raft://HOST:PORT, or set SETTEE_KV_URL')
      const { admission } = await openAdmission(options, systemClock)
      const settings = { token: readToken(options), admission, timeoutMs }
      await using store = await connect(url, settings).catch(throwWithFlagNames)
      const answer = await run(store, words, options).catch(throwWithFlagNames)
      if (answer && isJson) printJson(answer[0])
      else if (answer) print(answer[1])
    },
  })
}

const watch: Run = async (store, [prefix = ''], { json }) => {
  const changes = await store.watch({ prefix })
  onStopSignal(['SIGTERM', 'SIGINT'], () => changes.close())
  printError('watching; Ctrl-C stops it')
  for await (const { revision, events } of changes) {
    for (const event of events) {
      const put = event.type === 'put' ? encodeValue(event.value) : undefined
      const value = put ? ` ${put.encoding} ${JSON.stringify(put.value)}` : ''
      const text = `${revision} ${event.type} ${quoteIfNeeded(event.key)}${value}`
      const line = json ? JSON.stringify({ revision, ...event, ...put }) : text
      if (!(await write(`${line}\n`))) return
    }
  }
}

const loadRecovery = () => import('./cli/recovery.ts')

const commands = [
  define('list [PREFIX] --limit', 'List keys.', async (store, [prefix = ''], { limit }) => {
    const answer = await listKeys(store, prefix, limit)
    return [answer, renderKeys(answer)]
  }),
  define('show KEY', 'Show a value; in base64 if it is not UTF-8.', async (store, [key]) => {
    const entry = await store.get(key!)
    if (!entry) throw cliError('SETTEE_CLI_REFUSED', `there is no key ${JSON.stringify(key)}`)
    const one = { ...describeKey(entry), ...encodeValue(entry.value) }
    const value = `Value (${one.encoding}):\n${one.value.replaceAll(/^/gm, '  ')}`
    return [one, `${renderKeys({ keys: [one], hasMore: false })}\n\n${value}`]
  }),
  define('put KEY [VALUE] --stdin', 'Set a value.', async (store, [key, value], { stdin }) => {
    if (stdin === (value !== undefined)) throw usageError('give either a VALUE or --stdin')
    const revision = await store.put(key!, value ?? (await buffer(process.stdin)))
    return [{ key, revision }, `Stored ${JSON.stringify(key)} at revision ${revision}.`]
  }),
  define('delete KEY --prefix --yes', 'Delete keys.', async (store, [key], { prefix, yes }) => {
    // An empty argument is usually a shell variable that was not set.
    if (key === '') throw usageError('the key or prefix must not be empty')
    if (prefix && !yes) throw usageError('check the keys with settee kv list; then add --yes')
    const deletedCount = await store.delete(prefix ? { prefix: key! } : key!)
    return [{ deletedCount }, `Deleted ${several(deletedCount, 'key')}.`]
  }),
  define('watch [PREFIX]', 'Print a line for each change, until Ctrl-C.', watch),
  define('status', 'Show ranges and members. Exit with 1 if one has a problem.', async (store) => {
    const status = await readStoreStatus(store)
    if (status.ranges.some((one) => !one.leader) || status.members.some((one) => one.problem))
      process.exitCode = 1
    return [status, renderStatus(status)]
  }),
  define('locks [PREFIX] --limit', 'List held locks.', async (store, [prefix = ''], { limit }) => {
    const answer = await listLocks(store, prefix, limit)
    return [answer, renderLocks(answer)]
  }),
  define(
    'add-member NAME ADDRESS',
    'Add a node that runs with --kv.join.',
    async (store, words) => {
      const [name = '', address = ''] = words
      await store.changeMembers({ set: [{ name, address }] })
      return [{ name, address }, `Added the voter "${name}".`]
    },
  ),
  define('remove-member NAME', 'Remove a member.', async (store, [name]) => {
    try {
      await store.changeMembers({ remove: [name!] })
      return [{ name }, `Removed "${name}".`]
    } catch (error) {
      // The command may have been interrupted after its last step.
      if (!isSetteeError(error, 'SETTEE_RAFT_CHANGE_FAILED')) throw error
      const { ranges, members } = await readStoreStatus(store)
      const names = members.map((member) => member.name)
      if (names.includes(name!) || ranges.some(({ leader }) => leader === null)) throw error
      const text = `"${name}" is not a member, so nothing was changed. The members are ${names.join(', ')}.`
      return [{ name, wasMember: false }, text]
    }
  }),
  define('transfer-leader NAME', 'Make a voter the leader of all ranges.', async (store, [to]) => {
    await store.transferLeadership({ to: to! })
    return [{ leader: to }, `The leader is now "${to}".`]
  }),
  define('snapshot [NAME]', 'Take snapshots on a member or the leaders.', async (store, [node]) => {
    const snapshots = await store.takeSnapshot(node === undefined ? {} : { node })
    return [{ snapshots }, `Took ${several(snapshots.length, 'snapshot')}.`]
  }),
  defineCommand({
    words: 'kv backup',
    arguments: 'FILE',
    summary: 'Save the keys, locks and sequences in a file.',
    options: backupOptions,
    async run({ options, positional }) {
      if (positional.length !== 1) throw usageError('usage: settee kv backup FILE')
      await (await loadRecovery()).backUp(positional[0]!, options).catch(throwWithFlagNames)
    },
  }),
  defineCommand({
    words: 'kv restore',
    arguments: 'FILE',
    summary: 'Write a backup into an empty folder, whose node becomes the only member.',
    options: restoreOptions,
    async run({ options, positional }) {
      if (positional.length !== 1) throw usageError('usage: settee kv restore FILE [OPTIONS]')
      await (await loadRecovery()).restore(positional[0]!, options).catch(throwWithFlagNames)
    },
  }),
  defineCommand({
    words: 'kv recover',
    summary: 'Make a stopped node the only member, after a majority is lost for good.',
    options: recoverOptions,
    async run({ options, positional }) {
      if (positional.length > 0) throw usageError('usage: settee kv recover [OPTIONS]')
      await (await loadRecovery()).recover(options).catch(throwWithFlagNames)
    },
  }),
  defineCommand({
    words: 'kv serve',
    summary: 'Run one node of the store. The first start waits for all members.',
    options: serveOptions,
    async run({ options, positional }) {
      if (positional.length > 0) throw usageError('usage: settee kv serve [OPTIONS]')
      await (await import('./cli/serve.ts')).serve(options).catch(throwWithFlagNames)
    },
  }),
]

export const cli: ModuleCli = {
  summary: 'A replicated key-value store. These commands need --kv.url, and no control plane.',
  methods: { status: false, list: false, value: false },
  commands,
}
