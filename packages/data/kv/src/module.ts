/** The module of the control plane that shows a key-value store. It loads Raft only with a URL. */
import { bootError, defineModule, type Module } from '@settee/boot/internal'
import { messageOf } from '@settee/kit/internal'
import type { KvClient } from './types.ts'
import { kvApi } from './api.ts'
import { connect, encodeValue, listKeys, listLocks, readStoreStatus } from './admin/reports.ts'
import { StoreMonitor } from './admin/store-monitor.ts'

const summary = 'URL of the key-value store to show, as raft://HOST:PORT,…; empty means none.'

export const kv: Module = defineModule({
  name: 'kv',
  summary: 'Shows the key-value store at --kv.url in the console.',
  settings: { url: { type: 'secret', default: '', summary } },
  api: kvApi,
  cli: () => import('./cli.ts'),
  create({ token, admission, clock, log }, { url }) {
    /** Each request has its own client, so nothing stays open while nobody reads the page. */
    async function read<Result>(query: (store: KvClient) => Promise<Result>): Promise<Result> {
      if (url.isEmpty) throw bootError('SETTEE_HTTP_NOT_FOUND', 'no store is set; see --kv.url')
      await using store = await connect(url, { token, admission, timeoutMs: 3000 })
      return await query(store)
    }
    const monitor = new StoreMonitor(() => read(readStoreStatus), clock, log)
    return {
      async start() {
        if (!url.isEmpty) monitor.start()
      },
      stop: () => monitor.stop(),
      isUnused: () => url.isEmpty,
      incidents: () => monitor.incidents,
      handlers: {
        status: () =>
          read(readStoreStatus).then(
            (store) => ({ store, failure: null }),
            (error) => ({ store: null, failure: url.isEmpty ? null : messageOf(error) }),
          ),
        list: ({ prefix, limit, skip }) =>
          read(async (store) => {
            const { keys, hasMore } = await listKeys(store, prefix, skip + limit)
            const held = await listLocks(store, prefix, skip + limit)
            return {
              keys: keys.slice(skip),
              locks: held.locks.slice(skip),
              hasMore: hasMore || held.hasMore,
            }
          }),
        async value({ key }) {
          const entry = await read((store) => store.get(key))
          if (entry !== undefined) return encodeValue(entry.value)
          throw bootError('SETTEE_HTTP_NOT_FOUND', `there is no key ${JSON.stringify(key)}`)
        },
      },
    }
  },
})
