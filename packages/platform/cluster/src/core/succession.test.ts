import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createManualClock, sleep } from '@settee/kit'
import { away, instantEngine, pass, Tables } from '../../test/support/core/tables.ts'
import { Member } from './member.ts'
import { Succession, takeoverAddress } from './succession.ts'

const leaseMs = 1000
const limitMs = 2000

class Fixture {
  readonly clock = createManualClock()
  readonly tables = new Tables()
  readonly leaders: string[] = []
  readonly cutOff = new Set<string>()

  /** @param succession that of an earlier member, for a rejoin. */
  join(id: string, succession = new Succession(leaseMs, limitMs), address = takeoverAddress) {
    const { clock } = this
    const member = new Member(
      {
        engine: instantEngine(this.tables, () => {
          if (this.cutOff.has(id)) throw away('reset')
        }),
        now: () => clock.monotonic(),
        rest: (durationMs) => sleep(durationMs, clock),
        seal: () => undefined,
        isBehind: () => false,
        onBatch() {},
        onLeaseView() {},
        onIteration() {},
        onLead: () => this.leaders.push(id),
      },
      {
        id,
        address,
        leaseMs,
        mark: { number: 0, sum: 0 },
        history: 0,
        durableBatch: 0,
        succession,
      },
    )
    return { member, succession, ended: member.run().catch(({ code }) => code) }
  }

  async expect(afterMs: number, leaders: string): Promise<void> {
    await pass(this.clock, afterMs)
    assert.equal(this.leaders.splice(0).join(' '), leaders)
  }

  /** Starts `id`, to which `leader` hands over before it rejoins as `rejoinedId`. */
  async replace(leader: ReturnType<Fixture['join']>, rejoinedId: string, id: string) {
    const next = this.join(id)
    await this.expect(240, '')
    assert.ok(leader.succession.isRequested)
    leader.member.isLeaving = true
    void leader.ended.then(() => this.join(rejoinedId, leader.succession))
    await this.expect(280, id)
    return next
  }
}

async function startLeader(address?: string) {
  const fixture = new Fixture()
  const a = fixture.join('a', undefined, address)
  await fixture.expect(400, 'a')
  assert.equal(a.succession.isRequested, false)
  return { fixture, a }
}

it('a displaced process neither asks nor claims until the lease expires', async () => {
  const { fixture, a } = await startLeader()
  const b = await fixture.replace(a, 'a2', 'b')
  await fixture.expect(3 * limitMs, '')
  assert.equal(b.succession.isRequested, false)
  fixture.cutOff.add('b')
  await fixture.expect(900, '')
  await fixture.expect(400, 'a2')
  assert.equal(a.succession.isRequested, false)
})

it('the process that has led most recently returns first', async () => {
  const { fixture, a } = await startLeader()
  const c = await fixture.replace(await fixture.replace(a, 'a2', 'b'), 'b2', 'c')
  await fixture.expect(100, '')
  c.member.isLeaving = true
  await fixture.expect(leaseMs, 'b2')
})

it('a leader that does not hand over is fenced after the limit, not counting an outage', async () => {
  const { fixture, a } = await startLeader()
  fixture.join('b')
  await fixture.expect(100, '')
  fixture.cutOff.add('a').add('b')
  await fixture.expect(2 * limitMs, '')
  fixture.cutOff.clear()
  await fixture.expect(limitMs - 400, '')
  assert.ok(a.succession.isRequested, 'the request is repeated in the new epoch')
  await fixture.expect(600, 'b')
  assert.equal(await a.ended, 'SETTEE_CLUSTER_OUTDATED')
})

it('a leader of another kind keeps its address and its lease while it runs', async () => {
  const { fixture } = await startLeader('10.0.0.1:7092')
  fixture.join('b')
  await fixture.expect(2 * limitMs, '')
  assert.equal(fixture.tables.lease.address, '10.0.0.1:7092')
  fixture.cutOff.add('a')
  await fixture.expect(leaseMs + 100, 'b')
})

it('the leader knows of a long displaced process while that runs', async () => {
  const { fixture, a } = await startLeader()
  const { succession } = await fixture.replace(a, 'a2', 'b')
  for (const [afterMs, isSeen] of [
    [19 * limitMs, false],
    [4 * limitMs, true],
  ] as const) {
    await fixture.expect(afterMs, '')
    assert.equal(succession.seesIdleProcess, isSeen)
  }
  fixture.cutOff.add('a2')
  await fixture.expect(4 * leaseMs, '')
  assert.equal(succession.seesIdleProcess, false)
})
