/**
 * Java clients have both nodes in their grouplist while the leader is paused, killed and stopped.
 * The node returns as soon as the other node has served a request. With `--all` it stays down until
 * Java's own timer has marked it as dead. The lease is 5 s, so that a busy machine causes no leader
 * change.
 */
import { startDatabases } from '@settee/interop/databases'
import type { TestSetOptions } from '@settee/interop/suite'
import type { Report } from '@settee/interop/report'
import { buildJavaClient, clientVersions } from '../seata/java-clients/java-client.ts'
import { Bank, patienceMs } from './bank.ts'
import { byLead, signals, startNodes, whenReplaced, type Fate } from './nodes.ts'

export async function runTestSet(report: Report, { all, short }: TestSetOptions): Promise<void> {
  const versions = short ? clientVersions.slice(-1) : clientVersions
  for (const version of versions) buildJavaClient(version)
  await using stack = new AsyncDisposableStack()
  const servers = stack.adopt(await startDatabases(), (one) => one.stop())
  const nodes = await startNodes(stack, 2, servers.postgres.url, ['--cluster.lease=5s'])
  const grouplist = nodes.map(({ address }) => address).join(';')
  const banks = await Promise.all(
    versions.map(async (version) => {
      report.peer('seata-all', version)
      return stack.adopt(await Bank.open(version, servers, grouplist), ({ client }) =>
        client.stop(),
      )
    }),
  )
  const checkEach = (name: string, run: (bank: Bank, index: number) => Promise<string>) =>
    Promise.all(
      banks.map((bank, i) =>
        report.group(bank.client.version).check(name, () => run(bank, i), 2 * patienceMs),
      ),
    )

  const loads: Promise<void>[] = []
  for (const fate of Object.keys(signals) as Fate[]) {
    const [leader, follower] = byLead(nodes)
    const atFollower = await Promise.all(banks.map((bank) => bank.openAt(follower.address)))
    const busy = stack.adopt(new AbortController(), (one) => one.abort())
    loads.push(...banks.map((bank) => bank.keepBusy(busy.signal)))
    const atLeader = await Promise.all(banks.map((bank) => bank.openAt(leader.address)))
    const startMs = performance.now()
    const gone = leader.suffer(fate)
    // Until then, the former leader would serve the request itself.
    if (fate === 'proper stop') await whenReplaced(nodes, leader)
    await checkEach(`${fate}: a transaction that began at the follower continues`, (bank, i) =>
      bank.finish(atFollower[i]!, startMs),
    )
    await whenReplaced(nodes, leader)
    busy.abort()
    await gone
    if (!all) await leader.run()
    await checkEach(
      `${fate}: a transaction that began at the leader continues`,
      async (bank, i) => {
        if (all && fate === 'hang') await bank.whenAbandoned(leader.address)
        return bank.finish(atLeader[i]!, startMs)
      },
    )
    if (all) await leader.run()
  }
  await Promise.all(loads)
  await checkEach('all balances match the outcomes that the manager received', (bank) =>
    bank.audit((xid) => nodes[0]!.statusOf(xid)),
  )
}
