/**
 * Sends each peer the same queries as Settee. A difference that `differences.ts` does not explain
 * fails.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { buildJava, startJava, textIn } from '@settee/interop/java'
import type { TestSetOptions } from '@settee/interop/suite'
import type { Report } from '@settee/interop/report'
import { describeDifference, explain } from './differences.ts'
import { loadPeer, peerVersions, settee, type Engine, type Question } from './engines.ts'
import { askAroundChanges, drawQuestions } from './questions.ts'

/** Quartz rewrote L and W between these two versions. */
const quartzVersions = ['2.3.2', '2.5.2']
const project = join(import.meta.dirname, '../../java/quartz')
const versionsOf = (short: boolean) => (short ? quartzVersions.slice(-1) : quartzVersions)

function buildQuartz({ short }: TestSetOptions): void {
  for (const version of versionsOf(short)) buildJava(project, version)
}

export { buildQuartz as build }

export async function runTestSet(report: Report, { short }: TestSetOptions): Promise<void> {
  for (const name of ['croner', 'cron-parser'] as const) {
    const engine = await loadPeer(name)
    report.peer(name, peerVersions[name])
    await compare(report, name, async (question) => answerOf(engine, question))
  }
  for (const version of versionsOf(short)) await compareQuartz(report, version)
}

async function compareQuartz(report: Report, version: string): Promise<void> {
  const build = buildJava(project, version)
  const logFile = join(build.target, 'quartz.log')
  const java = await startJava({ build, mainClass: 'settee.interop.QuartzPeer', logFile })
  report.peer('Quartz', version)
  try {
    await compare(report, `Quartz ${version}`, async (question) =>
      Number(textIn(await java.request('next', { ...question }), 'next')),
    )
  } finally {
    await java.stop()
  }
}

function answerOf(engine: Engine, question: Question): number {
  try {
    return engine(question)
  } catch {
    return NaN
  }
}

async function compare(
  report: Report,
  peer: string,
  ask: (question: Question) => Promise<number>,
): Promise<void> {
  const isQuartz = peer.startsWith('Quartz')
  const lists = {
    'drawn expressions': await drawQuestions(isQuartz, isQuartz ? 5000 : 1000),
    'changes of the clock': askAroundChanges(isQuartz),
  }
  for (const [name, questions] of Object.entries(lists)) {
    await report.group(peer).check(name, async () => {
      const answers = await Promise.all(questions.map(ask))
      const differences = questions
        .map((question, i) => ({
          ...question,
          peer,
          ours: answerOf(settee, question),
          theirs: answers[i]!,
        }))
        .filter(({ ours, theirs }) => !Object.is(ours, theirs))
      const byReason = Map.groupBy(differences, explain)
      for (const [reason = 'not explained', { length }] of byReason) {
        report.row(['peer', 'times', 'difference'], [peer, String(length), reason])
      }
      assert.deepEqual(byReason.get(undefined)?.map(describeDifference) ?? [], [])
      return `${questions.length - differences.length} of ${questions.length} the same`
    })
  }
}
