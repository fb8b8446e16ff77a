/** The coordinator as a part of the control plane. */
import { bootError, defineModule, leaderMeter, type Module } from '@settee/boot'
import { hostSetting } from '@settee/kit'
import { txApi, type RepairChoice, type TransactionDetail } from './api.ts'
import { convertLegacyLog } from './core/legacy-log.ts'
import { countTransactions, describeTransaction, listTransactions } from './core/read-model.ts'
import { measureCoordinator } from './metrics.ts'
import { createTxServer, type TxServer } from './server.ts'
import {
  describeOrphans,
  findStoppedRollbacks,
  tellTransactions,
  waitsOf,
  writeRows,
} from './people.ts'
import type { OrphanKey } from './server/orphaned-branches.ts'
import { Throughput } from './throughput.ts'

/** The transaction coordinator. */
export const tx: Module = defineModule({
  name: 'tx',
  summary: 'Coordinates transactions over services and databases.',
  settings: {
    host: {
      ...hostSetting,
      summary: 'Address of the transaction coordinator, also part of every xid.',
    },
    port: {
      type: 'port',
      default: 8091,
      summary: 'Port of the transaction coordinator (Seata protocol).',
    },
    advertise: {
      type: 'string',
      default: '',
      summary: 'host:port under which clients reach the coordinator, when that is elsewhere.',
    },
    'max-begins': {
      type: 'integer',
      default: 100_000,
      summary: 'Transactions that may begin within a second.',
    },
    'max-begins-each': {
      type: 'integer',
      default: 100_000,
      summary: 'Transactions that one application may begin within a second.',
    },
    history: {
      type: 'integer',
      default: 2000,
      summary: 'Finished transactions that are remembered in full.',
    },
    'undo-log-days': {
      type: 'integer',
      default: 7,
      summary: 'Age at which defence rows of rolled back branches are deleted.',
    },
  },
  api: txApi,
  convertLegacyLog,
  create({ clock, random, allowRemote, gate, cluster, journal, log, meter, fail }, settings) {
    const { host, port, advertise } = settings
    const server = createTxServer({
      host,
      port,
      allowRemote,
      gate,
      cluster,
      journal,
      ...(advertise !== '' && { advertisedAddress: advertise }),
      maxBeginsPerSecond: settings['max-begins'],
      maxBeginsPerApplication: settings['max-begins-each'],
      limits: { maxFinishedTransactions: settings['history'] },
      undoLogSaveDays: settings['undo-log-days'],
      onFailed: fail,
      log,
      meter,
      clock,
      random,
    })
    measureCoordinator(leaderMeter({ meter, cluster }), server)
    const throughput = new Throughput(() => server.state, clock)
    return {
      start: () => server.start().then(() => void (cluster ?? throughput.start())),
      // In a cluster the state comes only after the start.
      open: async () => cluster && throughput.start(),
      async stop() {
        throughput.stop()
        await server.stop()
      },
      get version() {
        return server.version + throughput.sampleCount
      },
      get doors() {
        const { address, connectionCount } = server
        return [{ address, protocol: 'Seata v1, v2', connectionCount }]
      },
      needs: () => [
        ...findStoppedRollbacks(server.state, server.schedule),
        ...describeOrphans(server.orphans),
      ],
      story: (key) => tellTransactions(server.state, server.schedule, key),
      handlers: {
        overview: () => ({
          counts: countTransactions(server.state, server.lockWaiterCount, throughput.atStart),
          waits: waitsOf(server.state),
          series: throughput.points,
        }),
        transactions: (query) => listTransactions(server.state, query, server.schedule),
        transaction: ({ xid }) => find(server, xid),
        async repairBranch({ xid, branchId, choice }, { by, why, describe }) {
          const branch = find(server, xid).branches.find((one) => one.branchId === branchId)
          await server.repairBranch({ xid, branchId, choice, by, note: why })
          describe({
            sentence: `repaired branch ${branchId} of ${xid}: ${outcomeOf[choice]}`,
            before: writeRows(branch?.dirty, 'now'),
            after: writeRows(branch?.dirty, choice),
          })
          return find(server, xid)
        },
        orphans: () => server.orphans,
        async settleOrphan({ choice, ...orphan }, { describe }) {
          await server.settleOrphan(orphan, choice)
          describe({ sentence: tellSettling(orphan, choice) })
          return server.orphans
        },
      },
    }
  },
})

const outcomeOf: Readonly<Record<RepairChoice, string>> = {
  before: 'its rows are as they were before the transaction',
  after: 'its rows are as the transaction left them',
  now: 'its rows stay as they are',
}

function tellSettling({ xid, resourceId }: OrphanKey, choice: 'undo' | 'keep'): string {
  const verb = choice === 'undo' ? 'undid' : 'kept'
  return `${verb} the change of the lost transaction ${xid} in ${resourceId}`
}

function find({ state, schedule }: TxServer, xid: string): TransactionDetail {
  const transaction = describeTransaction(state, xid, schedule)
  if (transaction !== null) return transaction
  throw bootError('SETTEE_HTTP_NOT_FOUND', `there is no transaction ${xid}`)
}
