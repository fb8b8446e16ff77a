/** Turns the causes that the nodes have found into incidents, one for each cause and database. */
import type { Incident } from '@settee/boot/internal'
import type { Cause, CauseKind } from './health.ts'

type Text = readonly [summary: string, remedy: string]

const texts: Readonly<Record<CauseKind, Text>> = {
  twoPrimaries: ['has more than one primary', 'Stop the old primary, or make it read-only'],
  databaseFull: ['has a full disk', 'Free disk space'],
  databaseDenied: [
    'refuses the user of the control plane',
    'Grant what "Database rights" in the manual lists, or restart the nodes with the right login in --journal',
  ],
  databaseConnections: [
    'has no connection left',
    'Raise the limit of the server, the user or the pooler, or lower --cluster.database-connections',
  ],
  databaseUnreachable: ['cannot be used', 'The nodes resume when the primary is back'],
  databaseRefuses: ['refuses statements', "See the server's log"],
  databaseHangs: ['does not answer in time', 'Check its locks, its disk and its standby'],
  databaseBusy: [
    "gets more work than a node's connections can do",
    'Check its load, or raise --cluster.database-connections',
  ],
  databaseOldTransaction: [
    'cannot vacuum old versions of the lease, so writes become slower and slower',
    'End that transaction',
  ],
}
const maxSubjects = 6

export function describeCause({ kind, database, problem, subjects }: Cause): string {
  // A node of a later release may know further kinds.
  const [summary, remedy] = Object.hasOwn(texts, kind) ? texts[kind] : ['fails', 'See the logs']
  const others = subjects.length > maxSubjects ? ` and ${subjects.length - maxSubjects} more` : ''
  const sorted = subjects.toSorted(compareSubjects)
  const delayed = `${sorted.slice(0, maxSubjects).join(', ')}${others}`
  const effect = subjects.length > 0 ? ` This delays ${delayed}.` : ''
  return `The database ${database} ${summary}: ${problem}.${effect} ${remedy}.`
}

/** The journal comes first, because it matters most. */
function compareSubjects(one: string, other: string): number {
  const rank = (subject: string): number => Number(subject !== nameJournal(0))
  return rank(one) - rank(other) || one.localeCompare(other, 'en', { numeric: true })
}

/** The name of a journal among the subjects of a cause. Nodes send it to each other. @format */
export function nameJournal(partition: number): string {
  return partition === 0 ? 'the journal' : `partition ${partition}`
}

/** Whether one of the causes explains why the journal of this partition cannot be used. */
export function explainsJournal(causes: readonly Cause[], partition: number): boolean {
  return causes.some(({ subjects }) => subjects.includes(nameJournal(partition)))
}

export function toIncidents(causes: readonly Cause[]): Omit<Incident, 'module'>[] {
  const groups = Map.groupBy(causes, ({ kind, database }) => `cluster/${kind}/${database}`)
  return Array.from(groups, ([id, group]) => {
    const first = group[0]!
    const { kind, database, problem } = first
    const subjects = [...new Set(group.flatMap((one) => one.subjects))]
    const since = Math.min(...group.map((one) => one.since))
    const message = describeCause({ ...first, subjects })
    return { id, kind, message, values: { database, problem }, since, page: '/nodes' }
  })
}
