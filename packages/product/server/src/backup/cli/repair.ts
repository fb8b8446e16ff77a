/** `settee repair`: quarantines the damage in the folder or the database of a stopped process, and lists what is lost. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import {
  booleanOption,
  cliError,
  defineCommand,
  formatInstant,
  print,
} from '@settee/boot/internal/cli'
import { usageError, type Command } from '@settee/boot/internal/cli'
import { isSetteeError, messageOf, several } from '@settee/kit/internal'
import { renderDamagedFiles, renderLost } from '@settee/mq/internal/cli'
import type { FolderRepair } from '../index.ts'

export const repairCommand: Command = defineCommand({
  words: 'repair',
  summary: 'Check and repair the data folder of a stopped process, or its messages in a database.',
  details: `Checks the queue, the journal and the tables, corrects what the checksums can correct, moves
other damaged bytes to DIR/quarantine, and lists what is lost.`,
  group: 'Maintain',
  options: {
    data: { type: 'string', default: '', summary: 'The data folder, as for settee server.' },
    journal: {
      type: 'secret',
      default: '',
      summary: 'The journal URL, if the messages are in its database.',
    },
    'discard-messages': booleanOption(
      'With --journal: replace a damaged queue with an empty one, and keep all other state.',
    ),
    'dry-run': booleanOption('Only list the damage.'),
    'only-copy': booleanOption(
      'For a node of a cluster: confirm that no other node has an intact replica of the queue.',
    ),
    'later-records': {
      type: 'string',
      default: '',
      summary: "keep or drop: what happens to a service's journal records after a lost one.",
    },
    json: booleanOption('Print the result as JSON.'),
  },
  async run({ options, positional, argv, isJson }) {
    const { data: dir, 'later-records': laterRecordsFlag, 'dry-run': isDryRun } = options
    const [url, discardsAll] = [options.journal.reveal(), options['discard-messages']]
    const isInDatabase = isAboutDatabase(dir, url, argv)
    const lacksPlace = !isInDatabase && (dir === '' || discardsAll)
    if (lacksPlace || positional.length > 0 || !['', 'keep', 'drop'].includes(laterRecordsFlag)) {
      throw usageError(
        'usage: settee repair --data DIR [--later-records keep|drop], or settee repair --journal URL [--discard-messages]',
      )
    }
    const laterRecords = laterRecordsFlag === '' ? undefined : (laterRecordsFlag as 'keep' | 'drop')
    const { repairDatabase, repairFolder } = await import('../index.ts')
    const report = (result: FolderRepair): void =>
      print(isJson ? JSON.stringify(result, undefined, 2) : render(result, isDryRun))
    if (isInDatabase) {
      await repairDatabase(url, {
        isDryRun,
        discardsAll,
        report: (queue) => report({ queue, quarantineDir: queue.keptIn }),
      }).catch(explainFailure)
      return
    }
    const repairOptions = { isDryRun, isOnlyCopy: options['only-copy'], laterRecords, report }
    const repair = await repairFolder(dir, repairOptions).catch(explainFailure)
    if (!isDryRun && repair.journal?.isDone === false) {
      throw cliError('SETTEE_CLI_REFUSED', choiceNeededMessage)
    }
  },
})

/** A node's environment names both places, so a single flag decides, or else the folder's content. */
function isAboutDatabase(dir: string, url: string, argv: readonly string[]): boolean {
  const [hasDir, hasUrl] = [/^--data\b/, /^--journal\b/].map((flag) =>
    argv.some((one) => flag.test(one)),
  )
  if (url === '' || url.startsWith('raft:')) return false
  return hasDir === hasUrl ? dir === '' || !existsSync(join(dir, 'mq')) : hasUrl!
}

function explainFailure(cause: unknown): never {
  if (isSetteeError(cause)) throw cause
  throw cliError('SETTEE_CLI_REFUSED', `the repair has failed: ${messageOf(cause)}`, { cause })
}

const choiceNeededMessage =
  'nothing was changed: choose what happens to the later records. --later-records drop resets each ' +
  'service above to its last record before the loss, as a backup of that moment would. ' +
  '--later-records keep replays the later records without the lost ones; they may then apply ' +
  'to other transactions or jobs than they originally did, or prevent the start'

/** Only the actual repair replays the queue, so until then the lost records are unknown. */
const queueLossWarning =
  'The damaged records of the queue will be lost. Only the actual repair can list their messages, ' +
  'and show whether groups will receive finished messages again. To see that first, repair a copy ' +
  'of the folder.'

function render(
  { queue, journal, tables, quarantineDir }: FolderRepair,
  isDryRun: boolean,
): string {
  const files = [...(journal?.files ?? []), ...(queue?.files ?? [])]
  if (files.length === 0 && !queue?.keptIn && !tables) return 'No damage was found.'
  const isDone = !isDryRun && journal?.isDone !== false
  return [
    ...renderDamagedFiles(files),
    ...(journal ? describeJournal(journal) : []),
    ...(tables ? [describeTables(tables)] : []),
    ...(queue ? describeQueue(queue) : []),
    ...(isDone && !queue?.isDiscarded ? [`The damaged bytes are kept in ${quarantineDir}.`] : []),
    ...(isDryRun ? ['Nothing was changed.'] : []),
  ].join('\n')
}

function describeJournal({
  files,
  losses,
  unproven,
  laterRecords,
}: NonNullable<FolderRepair['journal']>): string[] {
  if (files.length === 0) return []
  if (losses.length + unproven.length === 0) return ['No state of the journal is lost.']
  const outcome = laterRecords
    ? { keep: 'were kept', drop: 'were dropped' }[laterRecords]
    : 'follow'
  return [
    ...losses.map(
      ({ stream, firstIndex, lostCount, laterCount }) =>
        `${stream} has lost ${several(lostCount, 'record')}, the first is number ${firstIndex}; ` +
        `later records that ${outcome}: ${laterCount}.`,
    ),
    ...(unproven.length > 0
      ? [`One or more of these have lost their newest records: ${unproven.join(', ')}.`]
      : []),
    'Their state is UNCERTAIN: acknowledged changes may be undone. A committed transaction may be ' +
      'rolled back, and a job may run again or never. Reconcile your databases, and check ' +
      'settee incidents and settee tx orphans.',
  ]
}

function describeTables({ file, problem, keptCount }: NonNullable<FolderRepair['tables']>): string {
  return (
    `${file} ${problem}; intact pieces of rows for a new file: ${keptCount}. Waiting work that has ` +
    'lost its row raises an incident when it wakes, and settee backup names it earlier.'
  )
}

function describeQueue(queue: NonNullable<FolderRepair['queue']>): string[] {
  const { uncertainSince, unsubscribed = [] } = queue
  if (queue.keptIn === '')
    return queue.files.some((file) => file.lostRecordCount > 0) ? [queueLossWarning] : []
  if (queue.isDiscarded)
    return [
      'ALL messages, topics and subscriptions are lost, and cannot be listed. The queue starts empty.',
    ]
  if (uncertainSince === undefined) return renderLost(queue)
  const since = uncertainSince > 0 ? formatInstant(uncertainSince) : 'its beginning'
  return [
    ...(queue.lostCount > 0 ? renderLost(queue) : []),
    `The queue is UNCERTAIN since ${since}: each lost record may have been a message, a recall or ` +
      'a subscription, which cannot be listed. All other messages are kept, but may have other ' +
      'offsets. Messages that groups have finished since then are delivered again, and replays, skips and ' +
      'removals since then are undone. Check the numbers of queues, and what mqadmin has set.',
    ...(unsubscribed.length > 0
      ? [`Subscribe these groups again, unless their consumers do: ${unsubscribed.join(', ')}.`]
      : []),
  ]
}
