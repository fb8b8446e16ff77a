/**
 * `--failover`: the journal's old primary comes back after the promotion of its standby, and accepts
 * writes. It is the first host of the nodes' journal URL. The purchases continue all the time.
 *
 *     issue vouchers ─► promote ─► start the old primary ─► stop it ─► back up ─► redeem the rest
 *                                  └ reconnect, issue, evict, redeem half, archive, checkpoint
 */
import type { Incident } from '@settee/boot'
import type { PostgresPair } from '@settee/databases/standby'
import { sleep } from '@settee/kit'
import { callApi } from '../call-api.ts'
import type { Check, CheckResults } from '../checks.ts'
import { shopError } from '../errors.ts'
import type { Faults } from '../nodes/faults.ts'
import type { Shop } from '../shop.ts'
import type { ProgressLine } from '../terminal.ts'
import { checkArchive, checkIncident, checkProgress, checkWrites } from './audit.ts'
import { checkEvicted, isAboutTwoPrimaries } from './audit.ts'
import { checkBackup } from './backup.ts'
import { endSessions, hasSynchronousStandby, readArchivedIds } from './journal-servers.ts'
import { readStored, readWrites, setSynchronous, writeOwnRow } from './journal-servers.ts'
import { Vouchers } from './vouchers.ts'

/** The number of vouchers that are issued before the promotion, and again with two primaries. */
const voucherCount = 30
/** The longest wait for an expected state, in ms. After it, the state's check fails. */
const waitLimitMs = 60_000
/**
 * The same for checkpoints. One is due only when a journal has grown by the size of its state, which
 * takes long on a slow machine.
 */
const checkpointLimitMs = 300_000
const pollMs = 500

export class Failover {
  readonly #shop: Shop
  readonly #pair: PostgresPair
  readonly #faults: Faults
  readonly #progress: ProgressLine
  readonly #signal: AbortSignal

  constructor(shop: Shop, faults: Faults, progress: ProgressLine, signal: AbortSignal) {
    this.#shop = shop
    this.#pair = shop.controlPlane.pair!
    this.#faults = faults
    this.#progress = progress
    this.#signal = signal
  }

  /** @param promote kills the primary and promotes the standby. Its result is extended. */
  async run<Result extends CheckResults>(promote: () => Promise<Result>): Promise<Result> {
    const { controlPlane } = this.#shop
    const { primary } = this.#pair
    await using vouchers = await Vouchers.start(controlPlane.env)
    await vouchers.issue(voucherCount)
    const checks = await this.#poll(async () => {
      const { size } = (await readStored(primary)).evicted
      return [['vouchers evicted before the failover', String(size), size >= voucherCount]]
    })
    if (!(await hasSynchronousStandby(primary))) {
      throw shopError('SHOP_BAD_DATABASE', "the journal's standby is not synchronous")
    }
    const result = await promote()
    await this.#faults.during('old primary started, connections ended', async () => {
      checks.push(...(await this.#runWithTwoPrimaries(vouchers)))
    })
    await this.#faults.during('old primary stopped', async () => {
      checks.push(...checkWrites(await readWrites(primary)))
      await primary.kill()
      checks.push(...(await this.#whenIncidentEnds()))
    })
    checks.push(await checkBackup(controlPlane, vouchers.openCount, this.#signal))
    await vouchers.redeem(1)
    return {
      ...result,
      checks: [...result.checks, ...checks, vouchers.check],
      counts: { ...result.counts, failovers: this.#faults.counts.promoted },
    }
  }

  /** Call it after all transactions and deliveries have ended. */
  auditArchive(xidOfOrder: ReadonlyMap<string, string>): Promise<Check[]> {
    return this.#poll(async () => [
      checkArchive(xidOfOrder, await readArchivedIds(this.#pair.standby)),
    ])
  }

  async #runWithTwoPrimaries(vouchers: Vouchers): Promise<Check[]> {
    const { primary, standby } = this.#pair
    await primary.killAndRestart()
    // The old primary has lost its standby, so its commits would hang.
    await setSynchronous(primary, false)
    await writeOwnRow(primary)
    // A node that kept its connections would never have to choose between the servers.
    const sessionCount = await endSessions(standby)
    const before = await readStored(standby)
    const orderCount = await this.#countOrders()
    await this.#faults.whenHealthy()
    await vouchers.issue(voucherCount)
    const evicted = await this.#poll(async () => [
      checkEvicted(before, await readStored(standby), voucherCount),
    ])
    await vouchers.redeem(2)
    const addresses = [primary, standby].map(({ host, port }) => `${host}:${port}`)
    const incident = await this.#poll(async () => [
      checkIncident(await this.#readIncidents(), addresses),
    ])
    const checks = await this.#poll(async () => {
      const committedCount = (await this.#countOrders()) - orderCount
      return [
        ['two primaries: orders', String(committedCount), committedCount > 0],
        ...checkProgress(before, await readStored(standby)),
      ]
    }, checkpointLimitMs)
    return [
      ['two primaries: connections ended', String(sessionCount), sessionCount > 0],
      ...evicted,
      ...incident,
      ...checks,
    ]
  }

  #whenIncidentEnds(): Promise<Check[]> {
    return this.#poll(async () => {
      const isOpen = (await this.#readIncidents()).some(isAboutTwoPrimaries)
      return [['incident open after the old primary stopped', isOpen ? 'YES' : 'no', !isOpen]]
    })
  }

  #readIncidents(): Promise<Incident[]> {
    return callApi(this.#shop.httpUrl, 'system/incidents')
  }

  async #countOrders(): Promise<number> {
    return (await this.#shop.databases.query('order', 'SELECT order_id FROM orders')).length
  }

  /** Repeats `check` until all its checks hold or the time is up, and returns the last ones. */
  async #poll(check: () => Promise<Check[]>, limitMs = waitLimitMs): Promise<Check[]> {
    const endMs = performance.now() + limitMs
    for (;;) {
      const checks = await check()
      const failed = checks.filter(([, , holds]) => !holds)
      if (failed.length === 0 || performance.now() > endMs) {
        // If the nodes never recover, the run ends without its table.
        for (const [name, value] of failed) this.#progress.log(`  failed check: ${name}: ${value}`)
        return checks
      }
      this.#signal.throwIfAborted()
      await sleep(pollMs)
    }
  }
}
