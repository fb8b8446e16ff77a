/**
 * Tests AT, TCC, XA, a message and the start of a saga in one transaction, and with each
 * propagation.
 */
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { isSetteeError, messageOf } from '@settee/kit'
import { forkNode } from '@settee/test-support/process'
import type { Propagation } from '@settee/tx'
import { client } from '../src/index.ts'
import { contractOf, kinds, type Kind, type Participant } from './support/participant.ts'
import { marksOf, openFixture, type Outer } from './support/all-modes.ts'

const all = new AsyncDisposableStack()
after(() => all.disposeAsync())
const server = all.adopt(await startPostgres(), (one) => one.stop())
const here = await openFixture(all, server.url, 3)
const { ctx, argv, within, readMarks, expectMarks } = here
const [left, right] = await Promise.all([startParticipant('left'), startParticipant('right')])

type Act = Participant['act']
type Step = 'begins' | 'joins' | 'without' | 'refuses'

const places: Record<string, Act> = {
  'in one process': here.act,
  'across three processes': (work) => (kinds.indexOf(work.kind) % 2 ? left : right)(work),
}
/** From Seata's TransactionalTemplate. */
const modes: readonly [Propagation, outside: Step, inside: Step][] = [
  ['REQUIRED', 'begins', 'joins'],
  ['REQUIRES_NEW', 'begins', 'begins'],
  ['NOT_SUPPORTED', 'without', 'without'],
  ['SUPPORTS', 'without', 'joins'],
  ['NEVER', 'without', 'refuses'],
  ['MANDATORY', 'refuses', 'joins'],
]

for (const [place, act] of Object.entries(places)) {
  const joinAll = async (): Promise<void> => {
    for (const kind of kinds) await act({ kind, key: kind, propagation: 'MANDATORY' })
  }
  const whole = (isKept: boolean) => kinds.flatMap((kind) => marksOf(kind, kind, isKept))

  describe(place, () => {
    for (const outer of ['commit', 'rollback'] as const) {
      test(`all kinds follow one ${outer}; before it only AT and the try phase are visible`, async () => {
        await within(outer, async () => {
          await joinAll()
          assert.deepEqual(await readMarks(), ['AT: done', 'TCC: held'])
        })
        await expectMarks(whole(outer === 'commit'))
      })
    }

    for (const kind of ['TCC', 'XA'] as const) {
      test(`all roll back when phase one of ${kind} fails, though its error is caught`, async () => {
        const ended = within('commit', async () => {
          await joinAll()
          await assert.rejects(act({ kind, key: 'taken', propagation: 'MANDATORY' }))
        })
        await assert.rejects(ended, { code: 'SETTEE_TX_ROLLED_BACK' })
        await expectMarks(whole(false))
      })
    }

    for (const [propagation, outside, inside] of modes) {
      test(`${propagation} with each kind; outside: ${outside}, inside: ${inside}`, async () => {
        const marks = await Promise.all([
          propagate(act, propagation, 'none', outside),
          propagate(act, propagation, 'commit', inside),
          propagate(act, propagation, 'rollback', inside),
        ])
        await expectMarks(marks.flat())
      })
    }
  })
}

/**
 * Runs each kind of branch, in work that returns and in work that throws.
 *
 * @returns the expected marks.
 */
async function propagate(act: Act, propagation: Propagation, outer: Outer, step: Step) {
  const marks: string[] = []
  async function run(kind: Kind, fails: boolean): Promise<void> {
    const key = `${kind} that ${fails ? 'throws' : 'returns'} in ${outer}`
    const reported = await act({ kind, key, propagation, fails }).then(
      () => 'ok',
      (error: unknown) =>
        isSetteeError(error, 'SETTEE_TX_PROPAGATION') ? 'refused' : messageOf(error),
    )
    // Without a transaction, the try phase would never be confirmed.
    const isRefused = step === 'refuses' || (step === 'without' && kind === 'TCC')
    assert.match(reported, isRefused ? /^refused$/ : fails ? /on purpose/ : /^ok$/)
    if (isRefused) return
    const isKept = { begins: !fails, joins: outer === 'commit' && !fails, without: true }[step]
    marks.push(...marksOf(kind, key, isKept))
  }
  // Joined work that throws prevents the commit, although its error is caught.
  const preventsCommit = step === 'joins' && outer === 'commit'
  await within(outer, async () => {
    for (const kind of kinds) {
      await run(kind, false)
      if (!preventsCommit) await run(kind, true)
    }
  })
  for (const kind of preventsCommit ? kinds : [])
    await assert.rejects(
      within(outer, () => run(kind, true)),
      { code: 'SETTEE_TX_ROLLED_BACK' },
    )
  return marks
}

async function startParticipant(name: string): Promise<Act> {
  const env = { ...process.env, NAME: name, DATABASE_URL: server.url }
  const file = new URL('support/participant.ts', import.meta.url)
  await forkNode(all, [file, ...argv], { env }).nextMessage()
  return client(ctx, contractOf(name)).act
}
