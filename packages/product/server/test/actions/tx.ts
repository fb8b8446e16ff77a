/** The actions on global transactions. */
import { createManualClock } from '@settee/kit/internal'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { createTx, tcc } from '@settee/tx'
import { currentContext } from '@settee/kit'
import { Wallet } from '../support/wallet.ts'
import { Site, type Row } from './row.ts'

const start = (stack: AsyncDisposableStack) => Site.start(stack)
const addressOf = ({ plane }: Site): string => listenerAddressOf(plane, 'tx')

async function stopRollback(site: Site, name: string, stack: AsyncDisposableStack) {
  const wallet = new Wallet(stack, name).start(addressOf(site))
  const xid = await wallet.blockRollback()
  const show = () => site.call('tx.transaction', { xid })
  const { branchId } = (await show()).branches[0]
  return { wallet, xid, branchId, show }
}

/** A committed transaction whose confirm has failed. It succeeds once `isBroken` is false. */
async function failConfirm(site: Site, name: string, stack: AsyncDisposableStack) {
  const tx = createTx({ applicationId: name, address: addressOf(site), onWarning() {} })
  stack.defer(() => tx.close())
  const bank = { isBroken: true }
  const confirm = async (): Promise<void> => {
    if (bank.isBroken) throw new Error('the hold has expired')
  }
  const pay = tcc(tx, { name, try() {}, confirm, cancel() {} })
  const xid = await tx.run({ name }, async () => {
    await pay({ cents: 500 })
    return currentContext().xid!
  })
  const show = () => site.call('tx.transaction', { xid })
  await until(async () => (await show()).failingBranch !== undefined)
  return { bank, xid, show, branchId: (await show()).failingBranch.branchId }
}

export const txRows: Record<string, Row> = {
  'tx.repairBranch': {
    start,
    async prepare(site, name, stack) {
      const { wallet, xid, branchId, show } = await stopRollback(site, name, stack)
      const changeRow = () => wallet.outside.exec('UPDATE wallet SET money = 5955')
      return {
        request: { xid, branchId, choice: 'before' },
        readState: async () => [wallet.money, (await show()).state],
        after: [1000, 'rolledBack'],
        log: {
          message: /^repaired branch \d+ of .*: its rows are as they were before/,
          before: /^wallet id=1,.* money=955/,
          after: /^wallet id=1,.* money=1000/,
        },
        async interfere() {
          changeRow()
          await site.call('tx.retry', { xid })
          await until(async () => (await show()).branches[0].attemptCount === 2)
        },
        // The coordinator does not know of this change.
        fail: changeRow,
      }
    },
  },
  'tx.retry': {
    start,
    async prepare(site, name, stack) {
      const { wallet, xid, branchId, show } = await stopRollback(site, name, stack)
      wallet.outside.exec('UPDATE wallet SET money = 990')
      return {
        request: { xid },
        readState: async () => [wallet.money, (await show()).state],
        after: [1000, 'rolledBack'],
        log: { message: /^retried the failing branch of/ },
        interfere: () => site.call('tx.resolve', { xid, branchId, why: 'corrected by hand' }),
        fail: () => wallet.outside.exec('UPDATE wallet SET money = 1'),
      }
    },
  },
  'tx.resolve': {
    start,
    async prepare(site, name, stack) {
      const { bank, xid, branchId, show } = await failConfirm(site, name, stack)
      return {
        request: { xid, branchId, why: 'booked by hand' },
        readState: async () => (await show()).branches[0].status,
        after: 'STOP_RETRY',
        log: {
          message: /^manually resolved the commit of branch/,
          before: /the hold has expired.*"cents":500/s,
          after: /^Do what the confirm would have done/,
        },
        async interfere() {
          bank.isBroken = false
          await site.send('tx.retry', { xid })
          await until(async () => (await show()).state === 'committed')
        },
        fail: () => ({ why: '' }),
      }
    },
  },
  'tx.erase': {
    start,
    async prepare(site, name, stack) {
      const wallet = new Wallet(stack, name).start(addressOf(site))
      const xid = await wallet.failDebit()
      return {
        request: { xid },
        readState: async () => (await site.call('tx.transaction', { xid })).reason,
        after: '(erased)',
        log: { message: /^erased the reasons, errors and statements of/ },
        interfere: 'a finished transaction does not change any more',
        fail: async () => ({ xid: await wallet.blockRollback() }),
      }
    },
  },
  'tx.settleOrphan': {
    start,
    async prepare(site, name, stack) {
      // A coordinator begins the transaction, and is then lost with its state.
      const wallet = new Wallet(stack, name)
      const lost = stack.use(new AsyncDisposableStack())
      const xid = await wallet.start(addressOf(await Site.start(lost))).blockRollback()
      await wallet.stop()
      await lost.disposeAsync()
      wallet.outside.exec('UPDATE wallet SET money = 990')
      const clock = createManualClock(Date.now())
      wallet.start(addressOf(site), clock)
      const find = async () =>
        (
          await site.call<{ xid: string; branchId: string; resourceId: string }[]>('tx.orphans')
        ).find((one) => one.xid === xid)
      await until(async () => {
        clock.advance(2000)
        return (await find()) !== undefined
      })
      const { branchId, resourceId } = (await find())!
      const request = { xid, branchId, resourceId, choice: 'undo' }
      return {
        request,
        readState: async () => [wallet.money, (await find()) !== undefined],
        after: [1000, false],
        log: { message: /^undid the change of the lost transaction/ },
        interfere: () => site.call('tx.settleOrphan', { ...request, choice: 'keep' }),
        fail: () => wallet.outside.exec('UPDATE wallet SET money = 1'),
      }
    },
  },
}
