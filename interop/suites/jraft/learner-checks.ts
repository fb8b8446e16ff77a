/** Checks a learner in this process, whose application mirrors the Java state machine. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { grpcError } from '@settee/grpc'
import { GrpcServer } from '@settee/grpc/internal/server'
import { eventually } from '@settee/interop/report'
import {
  createJRaftAdmin,
  startJRaftLearner,
  type JRaftLearner,
  type JRaftLearnerOptions,
} from '@settee/jraft'
import { appendEntries, grpcPathOf } from '../../../packages/data/jraft/src/protocol/messages.ts'
import { parsePeer } from '../../../packages/data/jraft/src/protocol/peer-id.ts'
import { freeAddress, retryCatchUp, sha256, type Checks, type JavaGroup } from './java-group.ts'

/** Any restart can lose a response. Recovery takes twice this time, and must fit in `expectState`. */
const stallMs = 10_000
/** Only a failing check waits this long. */
const waitMs = 90_000
const quietHeartbeatCount = 15

class Mirror {
  readonly problems: string[] = []
  readonly #group: JavaGroup
  readonly address: string
  parts: Uint8Array[] = []
  index = 0
  snapshotCount = 0
  pause: Promise<void> | undefined
  learner: JRaftLearner | undefined

  constructor(group: JavaGroup, address: string) {
    this.#group = group
    this.address = address
  }

  async start(options: Partial<JRaftLearnerOptions> = {}): Promise<void> {
    const { name, transport, peers } = this.#group
    this.learner = await startJRaftLearner({
      group: name,
      transport,
      address: this.address,
      dir: `${this.#group.dirOf(this.address)}-learner`,
      registerWith: peers,
      onProblem: ({ code, message }) => this.problems.push(`${code} ${message}`),
      onEntries: async (entries) => {
        await this.pause
        for (const { index, type, data } of entries) {
          assert.equal(index, ++this.index)
          if (type === 'data') this.parts.push(data)
        }
      },
      onSnapshot: async ({ index, dir, skipsEntries }) => {
        assert.ok(skipsEntries)
        this.parts = [await readFile(join(dir, 'data/state'))]
        this.index = index
        this.snapshotCount++
      },
      ...options,
    })
  }

  async expectState(): Promise<void> {
    const expected = sha256(this.#group.written)
    await eventually(
      'the learner has the state',
      () => sha256(this.parts) === expected,
      waitMs,
    ).catch((cause: unknown) => {
      throw new Error(JSON.stringify([this.learner?.status(), this.problems]), { cause })
    })
  }
}

export async function checkLearner(
  checks: Checks,
  group: JavaGroup,
  isFull: boolean,
): Promise<void> {
  const mirror = new Mirror(group, await freeAddress())
  await checks.check(
    'a learner registers, and receives pipelined entries with checksums',
    async () => {
      await group.write(10)
      await mirror.start()
      await group.write(1000)
      await mirror.expectState()
      assert.deepEqual(mirror.problems, [])
    },
  )
  await checks.check('it follows a new leader, and resumes after a restart', async () => {
    mirror.snapshotCount = 0
    await group.admin.transferLeader()
    await group.write(100)
    await mirror.expectState()
    await mirror.learner!.close()
    await group.write(100)
    await mirror.start({ stallMs })
    await mirror.expectState()
    assert.equal(mirror.snapshotCount, 0)
  })
  await checks.check('after compaction it receives a throttled snapshot', async () => {
    await group.write(3, 400_000)
    await mirror.learner!.close()
    await group.compact()
    await mirror.start({ maxPendingBytes: 50_000, stallMs })
    await group.write(10)
    await mirror.expectState()
    assert.equal(mirror.snapshotCount, 1)
  })
  await checks.check('a slow application makes the leader wait', async () => {
    const pause = Promise.withResolvers<void>()
    mirror.pause = pause.promise
    for (let round = 0; round < 10; round++) await group.write(2, 10_000)
    const status = (): ReturnType<JRaftLearner['status']> => mirror.learner!.status()
    await eventually(
      'the learner lags',
      () => status().leaderCommitIndex > status().lastIndex + 10,
      waitMs,
    ).finally(pause.resolve)
    await mirror.expectState()
  })
  if (group.transport === 'grpc') await checkLostResponse(checks, group, mirror)
  if (isFull) await checkElection(checks, group, mirror)
  await group.removeAllLearners()
  if (isFull) {
    await checks.check('it cannot be added as a voter', async () => {
      await assert.rejects(group.admin.addPeer(mirror.address), /ECATCHUP/)
      assert.match(mirror.problems.join(), /SETTEE_JRAFT_NOT_LEARNER/)
    })
  }
  await mirror.learner?.close()
}

async function checkElection(checks: Checks, group: JavaGroup, mirror: Mirror): Promise<void> {
  await checks.check('it follows an election after the leader has stopped', async () => {
    const leader = await group.leader()
    await group.stopNode(leader)
    await group.withElections(
      group.peers.filter((peer) => peer !== leader),
      () => group.leader(),
    )
    await group.write(100)
    await mirror.expectState()
    await group.startNode(leader, group.peers)
    await group.expectState(leader)
  })
}

async function checkLostResponse(checks: Checks, group: JavaGroup, mirror: Mirror): Promise<void> {
  await checks.check('it recovers when the leader waits for a lost response', async () => {
    await mirror.learner!.close()
    await loseResponse(group, mirror.address)
    await group.compact()
    mirror.problems.length = 0
    await mirror.start({ stallMs: 2000 })
    await group.write(10)
    await mirror.expectState()
    assert.match(mirror.problems.join(), /has stopped replicating/)
    // With the short `stallMs`, the learner could register again during a later check.
    await mirror.learner!.close()
    await mirror.start({ stallMs })
  })
}

/**
 * Ends a probe of the leader with OK and no message, and resolves when the leader waits for it.
 *
 * It must be a probe, because the leader sends more entries behind unanswered entries, and nothing
 * behind a probe. The leader also forgets all its calls when an earlier one fails, and probes again
 * one heartbeat interval later. So it waits only once heartbeats are all that it sends.
 */
async function loseResponse(group: JavaGroup, address: string): Promise<void> {
  let isLost = false
  let heartbeatsSinceLoss = 0
  const unary = (content: Buffer): Buffer[] => {
    const { entries, data } = appendEntries.request.decode(content)
    const isHeartbeat = entries.length === 0 && data === undefined
    if (isHeartbeat) heartbeatsSinceLoss++
    else {
      isLost = entries.length === 0
      heartbeatsSinceLoss = 0
      if (isLost) return []
    }
    throw grpcError('UNAVAILABLE', 'the learner is down')
  }
  const methods = { [grpcPathOf(appendEntries.requestClass)]: { unary } }
  const server = new GrpcServer({ name: 'the faulty learner', methods, onError: console.error })
  await server.start(parsePeer(address).port)
  try {
    await group.write(1)
    // The leader sends a heartbeat only after it has handled the response to the one before.
    const isWaiting = (): boolean => isLost && heartbeatsSinceLoss >= quietHeartbeatCount
    await eventually('the leader waits for its probe', isWaiting, waitMs)
  } finally {
    await server.stop()
  }
}

export async function checkVoter(checks: Checks, group: JavaGroup): Promise<void> {
  const [first, second] = [await freeAddress(), await freeAddress()]
  const mirror = new Mirror(group, second)
  await checks.check('in the place of a voter it gives no quorum and no vote', async () => {
    await group.startNode(first, [first], 'pair')
    await group.startNode(second, [], 'pair')
    const write = (): Promise<boolean> =>
      group.writeTo(first, [Buffer.of(1)]).then(
        () => true,
        () => false,
      )
    const admin = createJRaftAdmin({ group: 'pair', peers: [first], transport: group.transport })
    await retryCatchUp(() => admin.addPeer(second)).finally(() => admin.close())
    assert.ok(await write())
    await group.stopNode(second)
    await mirror.start({ group: 'pair', registerWith: undefined })
    await group.withElections([first], async () => {
      assert.equal(await write(), false)
      await eventually('a refused vote', () =>
        mirror.problems.join().includes('treated as a voter'),
      )
    })
    assert.equal(mirror.learner!.status().lastIndex, 0)
    await group.stopNode(first)
  })
  await mirror.learner?.close()
}
