/** `settee state`. */
import { formatBytes, formatAge, formatInstant, paragraphs } from '@settee/boot/internal/cli'
import {
  defineShowCommand,
  describeOmitted,
  renderFields,
  renderTable,
  type ModuleCli,
} from '@settee/boot/internal/cli'
import { stateApi } from './api.ts'
import { quote } from './limits.ts'

const show = defineShowCommand({
  noun: 'state',
  itemName: 'application',
  argument: 'APPLICATION',
  summary: 'Show how many keys, locks and sequences one application has, and their size.',
  async find(client, name) {
    const { applications } = await client.call(stateApi.methods.list)
    return applications.find(({ application }) => application === name)
  },
  render: (one) =>
    renderFields({
      application: one.application,
      keys: one.keyCount,
      locks: one.lockCount,
      sequences: one.sequenceCount,
      size: formatBytes(one.sizeBytes),
    }),
})

export const cli: ModuleCli<typeof stateApi.methods> = {
  summary: 'State, locks and sequences that the control plane stores.',
  commands: [show],
  methods: {
    list: {
      render: ({ applications, sizeBytes, maxBytes, maxApplicationBytes }) =>
        paragraphs(
          renderTable(applications, {
            columns: {
              application: (one) => one.application || '(no prefix)',
              keys: (one) => one.keyCount,
              locks: (one) => one.lockCount,
              sequences: (one) => one.sequenceCount,
              size: (one) => formatBytes(one.sizeBytes),
            },
            empty: 'No application has state, locks or sequences.',
          }),
          `${formatBytes(sizeBytes)} of ${formatBytes(maxBytes)} are used. One application may use ${formatBytes(maxApplicationBytes)}.`,
        ),
    },
    locks: {
      render: ({ locks, total }, { skip }) =>
        paragraphs(
          renderTable(locks, {
            columns: {
              'fencing token': (one) => one.fencingToken,
              application: (one) => one.application || '(no prefix)',
              lock: (one) => one.name,
              since: (one) => formatInstant(one.acquiredAt),
              'ends in': (one) => formatAge(one.remainingMs),
              owner: (one) => one.owner,
            },
            empty: 'No locks.',
          }),
          describeOmitted(total - skip - locks.length, '--application, --text or --skip'),
        ),
    },
    sequences: {
      render: ({ sequences, total }, { skip }) =>
        paragraphs(
          renderTable(sequences, {
            columns: {
              application: (one) => one.application || '(no prefix)',
              sequence: (one) => one.name,
              'last number': (one) => one.last,
            },
            empty: 'No sequences.',
          }),
          describeOmitted(total - skip - sequences.length, '--application, --text or --skip'),
        ),
    },
    release: {
      render: ({ name, owner }) => `Released the lock ${quote(name)}, which ${quote(owner)} held.`,
    },
  },
}
