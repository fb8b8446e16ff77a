/** Transfers of one Java client: a debit and a credit by AT in two databases, and a branch of TCC. */
import assert from 'node:assert/strict'
import { createDatabase, type TestDatabase, type TestDatabases } from '@settee/interop/databases'
import { eventually } from '@settee/interop/report'
import { sleep } from '@settee/kit'
import { JavaClient } from '../seata/java-clients/java-client.ts'
import type { ClientVersion, JavaSession } from '../seata/java-clients/java-client.ts'
import { logFolder } from '../seata/java-clients/run.ts'
import { undoLogsGone } from '../seata/java-clients/test-cluster.ts'

export interface Transfer {
  readonly xid: string
  readonly session: JavaSession
  readonly end: 'commit' | 'rollback'
  hasTccBranch?: true
  /** The status in the response to its commit or rollback. */
  answer?: string
}

/**
 * Java checks which nodes are alive 60 s after its start, then every 10 s. It waits 30 s for
 * responses.
 */
export const patienceMs = 180_000
const resourceId = 'fee'
const settings = {
  // The I/O thread of a closed connection waits for the lock that a reconnect holds, which takes
  // 30 s with a hung node. With one thread, the default, that starves the healthy connections.
  'transport.threadFactory.clientSelectorThreadSize': '16',
  // Seata's defaults.
  'client.rm.reportSuccessEnable': 'false',
  'transport.enableTmClientBatchSendRequest': 'false',
}

export class Bank {
  readonly client: JavaClient
  readonly #databases: readonly TestDatabase[]
  readonly #transfers: Transfer[] = []
  #sessionCount = 0

  private constructor(client: JavaClient, databases: readonly TestDatabase[]) {
    this.client = client
    this.#databases = databases
  }

  /** @param coordinator the addresses of all nodes, with semicolons. */
  static async open(
    version: ClientVersion,
    servers: TestDatabases,
    coordinator: string,
  ): Promise<Bank> {
    const applicationId = `bank_${version.replaceAll('.', '_')}`
    const client = await JavaClient.start({
      version,
      applicationId,
      coordinator,
      logFolder,
      settings,
    })
    const databases: TestDatabase[] = []
    for (const kind of ['postgres', 'mariadb'] as const) {
      const database = await createDatabase(servers, kind, applicationId)
      await database.query('CREATE TABLE booking (id BIGINT PRIMARY KEY, money INT)')
      await client.open(database)
      databases.push(database)
    }
    await client.session('main').request('tccResource', { action: resourceId })
    return new Bank(client, databases)
  }

  /** Two transfers that are half done, and have begun through the node at `address`. */
  async openAt(address: string): Promise<Transfer[]> {
    const transfers: Transfer[] = []
    for (const end of ['commit', 'rollback'] as const) {
      const session = this.#newSession()
      let xid = ''
      // Java picks the node for a begin at random among those that it considers alive.
      await insist(async () => {
        xid = await session.begin(2 * patienceMs)
        if (!xid.startsWith(`${address}:`)) throw new Error(`${xid}: ${await session.rollback()}`)
      })
      transfers.push(await this.#debit({ xid, session, end }, insist))
    }
    return transfers
  }

  /**
   * Resolves when Java's own timer has marked the node as dead. Requests to a hung node compete with
   * that timer for a lock that is not fair, and each holds it for 30 s, so none is sent meanwhile.
   */
  whenAbandoned(address: string): Promise<void> {
    const isAbandoned = async (): Promise<boolean> => {
      const addresses = (await this.client.session('main').request('aliveNodes'))['addresses']
      return Array.isArray(addresses) && addresses.length > 0 && !addresses.includes(address)
    }
    return eventually(`Java has marked ${address} as dead`, isAbandoned, patienceMs)
  }

  /** Ends both transfers, and describes the delays and failures that Java saw since `startMs`. */
  async finish(transfers: readonly Transfer[], startMs: number): Promise<string> {
    let failures = await insist(() => transfers[0]!.session.status(transfers[0]!.xid))
    const gapMs = Math.round(performance.now() - startMs)
    for (const transfer of transfers) {
      const { session, end } = transfer
      failures += await insist(() => this.#book(transfer, 1))
      failures += await insist(async () => (transfer.answer = await session[end]()))
      assert.match(transfer.answer!, end === 'commit' ? /^Commit/ : /^Rollback/)
    }
    return `answered after ${gapMs} ms, ${failures} requests failed`
  }

  /** One transfer after the other, so that a change of leader meets them at any step. */
  async keepBusy(until: AbortSignal): Promise<void> {
    const session = this.#newSession()
    for (let count = 1; !until.aborted; count++) {
      try {
        const end = count % 3 === 0 ? 'rollback' : 'commit'
        const transfer = await this.#debit({ xid: await session.begin(10_000), session, end })
        await this.#book(transfer, 1)
        transfer.answer = await session[end]()
      } catch {
        // The transaction is left to time out, which the next leader must enforce.
      }
      await sleep(Math.min(10 * count, 500))
    }
  }

  /**
   * Checks that each transfer is complete or absent, matching the response that its manager
   * received.
   */
  async audit(statusOf: (xid: string) => Promise<string>): Promise<string> {
    let committedCount = 0
    for (const { xid, end, answer, hasTccBranch } of this.#transfers) {
      const hasEnded = async () => /(?:Committed|Rollbacked)$/.test(await statusOf(xid))
      await eventually(`the end of ${xid}`, hasEnded, patienceMs)
      const isCommitted = (await statusOf(xid)) === 'Committed'
      if (isCommitted) committedCount++
      // Java treats every other response to a commit as success.
      const isBelieved = end === 'commit' && !/^(?:Timeout|Finished)/.test(answer ?? '')
      if (answer !== undefined) assert.equal(isCommitted, isBelieved, `${xid} received ${answer}`)
      const booked = []
      for (const database of this.#databases) {
        await undoLogsGone(database, xid, true)
        booked.push(...(await database.query(`SELECT money FROM booking WHERE id = ${idOf(xid)}`)))
      }
      assert.deepEqual(
        booked.map(({ money }) => money),
        isCommitted ? [-10, 10] : [],
        xid,
      )
      const { calls } = await this.client.session('main').request('calls')
      const own = (calls as { phase: string; xid: string }[]).filter((call) => call.xid === xid)
      assert.ok(own.length > 0 || !hasTccBranch, `no phase two of TCC in ${xid}`)
      for (const { phase } of own) assert.equal(phase, isCommitted ? 'commit' : 'rollback', xid)
    }
    const broken = this.#transfers.filter(({ answer }) => answer === undefined)
    return `${this.#transfers.length} transfers, ${committedCount} committed, ${broken.length} broken off`
  }

  #newSession(): JavaSession {
    return this.client.session(`teller ${this.#sessionCount++}`)
  }

  async #debit(
    transfer: Transfer,
    run = (step: () => Promise<unknown>) => step(),
  ): Promise<Transfer> {
    const { xid, session } = transfer
    this.#transfers.push(transfer)
    await run(() => this.#book(transfer, 0))
    const applicationData = '{"actionContext":{}}'
    await run(() => session.registerBranch({ branchType: 'TCC', resourceId, xid, applicationData }))
    transfer.hasTccBranch = true
    return transfer
  }

  #book({ xid, session }: Transfer, side: 0 | 1): Promise<void> {
    const values = `${idOf(xid)}, ${side === 0 ? -10 : 10}`
    return session.sql(this.#databases[side]!, [
      `INSERT INTO booking (id, money) VALUES (${values})`,
    ])
  }
}

const idOf = (xid: string): string => xid.slice(xid.lastIndexOf(':') + 1)

/**
 * Retries until success.
 * @returns the number of failures.
 */
async function insist(attempt: () => Promise<unknown>): Promise<number> {
  const untilMs = performance.now() + patienceMs
  for (let failures = 0; ; failures++) {
    try {
      await attempt()
      return failures
    } catch (error) {
      if (performance.now() > untilMs) throw error
      await sleep(Math.min(20 * failures, 500))
    }
  }
}
