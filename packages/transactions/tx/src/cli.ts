/** `settee tx`. The commands `tx check` and `tx capture` come from `@settee/server`. */
import {
  formatErasure,
  paragraphs,
  quoteName,
  readTimeRange,
  renderFields,
  type ModuleCli,
} from '@settee/boot/internal/cli'
import { printableLine, several } from '@settee/kit/internal'
import type { txApi } from './api.ts'
import { renderOrphans, renderOverview, renderStuck } from './cli/render.ts'
import { renderTransaction, renderTransactions } from './cli/render.ts'
import { readStateLabel, runWithXids } from './cli/requests.ts'

export const cli: ModuleCli<typeof txApi.methods> = {
  summary: 'Distributed transactions: branches, locks and repairs.',
  methods: {
    overview: { render: renderOverview },
    transactions: {
      name: 'list',
      options: {
        state: {
          type: 'string',
          default: '',
          summary:
            'One of active, retrying, committed, rolledBack, failed; or as the list prints them: running, waiting, committed, rolled-back, needs-an-operator.',
        },
      },
      completeRequests: (requests) => requests.map(readStateLabel).map(readTimeRange),
      render: renderTransactions,
    },
    transaction: {
      name: 'show',
      run: runWithXids,
      render: renderTransaction,
    },
    // The answers of repairBranch and retry are sent before the branch is called, so they still
    // have the previous error.
    repairBranch: {
      run: runWithXids,
      render: ({ xid }, { branchId, choice }) =>
        `Accepted the choice "${choice}" for branch ${branchId}.\n` +
        printableLine(`For the result: settee tx show ${xid}`),
    },
    stuck: { render: renderStuck },
    retry: {
      run: runWithXids,
      render: ({ xid }) =>
        printableLine(
          `The coordinator is calling the branch. For the result: settee tx show ${xid}`,
        ),
    },
    resolve: {
      run: runWithXids,
      render: ({ xid, branchId, resourceId, data, manualStep }) =>
        paragraphs(
          printableLine(
            `Resolved branch ${branchId} (${quoteName(resourceId)}) of ${xid}. You must do its work manually:`,
          ),
          renderFields({ 'manual step': manualStep, data }),
          'settee changes shows these details for each resolved branch.',
        ),
    },
    erase: {
      run: runWithXids,
      render: ({ xid, isFound }) =>
        formatErasure(`the reasons, errors and statements of ${xid}`, isFound) +
        '\nCopies also remain in logs, in traces and in the change log.',
    },
    orphans: { render: renderOrphans },
    settleOrphan: {
      render: (remaining, { xid, branchId, choice }) =>
        printableLine(
          `Settled branch ${branchId} of ${xid} (${choice}); ${several(remaining.length, 'orphan')} left.`,
        ),
    },
  },
}
