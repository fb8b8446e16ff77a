/** Checks that a repair overwrites only the values that the operator has seen, in any database. */
import assert from 'node:assert/strict'
import { BranchStatus } from '@settee/tx/internal/resource'
import type { DirtyRows, RepairChoice, Resource } from '@settee/tx/internal/resource'

export const walletSchema =
  'CREATE TABLE wallet (id INT PRIMARY KEY, money INT CHECK (money < 9000));'

export interface RepairFixture {
  readonly resource: Resource
  /** Runs the statements in one branch, then `outside`, and rolls the global transaction back. */
  rollBack(inside: readonly string[], outside: string): Promise<string>
  readonly reports: readonly {
    readonly branchId: number | bigint
    readonly applicationData: string
  }[]
  run(sql: string): Promise<unknown>
  /** The money in the wallet 1. */
  read(): Promise<number>
}

export async function checkRepairOfChangedRows(fixture: RepairFixture): Promise<void> {
  const { resource, reports } = fixture
  const values = Array.from({ length: 60 }, (_, index) => `(${index + 1}, 1000)`)
  await fixture.run(`INSERT INTO wallet VALUES ${values.join(', ')}`)
  const debit = 'UPDATE wallet SET money = money - 5'
  const xid = await fixture.rollBack([debit, debit], 'UPDATE wallet SET money = 955')
  const report = (): DirtyRows => JSON.parse(reports.at(-1)!.applicationData).dirty
  const repair = (choice: RepairChoice, digest = report().digest): Promise<BranchStatus> =>
    resource.rollbackBranch(
      xid,
      reports.at(-1)!.branchId,
      choice,
      JSON.stringify({ repair: { choice, digest } }),
    )
  const refused = BranchStatus.PhaseTwo_RollbackFailed_Unretryable

  const first = report()
  await fixture.run('UPDATE wallet SET money = 5955 WHERE id = 1')
  for (const choice of ['before', 'after'] as const) {
    assert.equal(await repair(choice, first.digest), refused)
    assert.match(report().message, /changed again/)
    assert.equal(await fixture.read(), 5955)
  }
  const shown = new Map(report().rows.map(({ now }) => [Number(now!['id']), now!['money']]))
  assert.equal(shown.get(1) ?? '5955', '5955')

  const omittedId = values.map((_, index) => index + 1).findLast((id) => !shown.has(id))
  await fixture.run(`UPDATE wallet SET money = 7 WHERE id = ${omittedId}`)
  assert.equal(await repair('before'), refused, 'a row that the report omits')
  assert.equal(await repair('before', ''), refused, 'a report without a digest')

  assert.equal(await repair('before'), BranchStatus.PhaseTwo_Rollbacked)
  assert.equal(await fixture.read(), 1000)
}
