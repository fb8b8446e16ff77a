/** The admin API of the installation. This file has no Node imports. */
import {
  withPreconditions,
  InstallationPosition,
  requestFields,
  type ShownBy,
} from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

const installationId = (summary: string) =>
  v.pipe(
    v.string(),
    v.regex(/^[0-9a-f]{16}$/, 'must be 16 hexadecimal digits'),
    v.description(summary),
  )

/** Why an installation is on hold. @format */
export const Hold = v.object({
  /**
   * - `restored`: `settee restore` has written the state.
   * - `requested`: it was started with `--installation.hold`.
   * - `copied`: the folder or the database is a copy of the one that the control plane has used.
   * - `moved`: a backup of this folder was restored and released.
   * - `behind`: an application or the mark in the database has seen a newer state.
   * - `lostCommits`: an operator has accepted that the database lost commits.
   * - `emptied`: the database has the mark of another installation.
   */
  cause: v.picklist([
    'restored',
    'requested',
    'copied',
    'moved',
    'behind',
    'lostCommits',
    'emptied',
  ]),
  /** When the hold began, in ms since the Unix epoch. */
  since: v.number(),
  /** Completes the cause, such as the time of the backup or the name of the application. */
  detail: v.string(),
})
export type Hold = ShownBy<typeof Hold>

const InstallationStatus = v.object({
  /** Empty if the state is in memory. */
  id: v.string(),
  hold: v.nullable(Hold),
  /** What may repeat after a release. With partitions, `work` counts only partition 0. */
  counts: v.object({
    transactions: v.number(),
    work: v.number(),
    messages: v.number(),
    sequences: v.number(),
    tokens: v.number(),
  }),
  /** The applications that have refused this installation in the last minute, by their own one. */
  others: v.array(
    v.object({ id: v.string(), applications: v.array(v.string()), since: v.number() }),
  ),
  /** Why the database has no current mark of the installation; empty if it has one, or needs none. */
  markProblem: v.string(),
})
export type InstallationStatus = ShownBy<typeof InstallationStatus>

const contract = defineContract('settee.Installation', {
  list: method({
    http: 'GET /installations',
    summary:
      'List this installation, those that it replaces, and those whose applications refuse it.',
    request: v.object({}),
    response: v.array(
      v.object({ id: v.string(), relation: v.picklist(['this', 'replaced', 'other']) }),
    ),
  }),
  show: method({
    http: 'GET /status',
    summary: 'Show the id of the installation, and what may repeat if it is on hold.',
    request: v.object({}),
    response: InstallationStatus,
  }),
  release: method({
    http: 'POST /release',
    role: 'admin',
    summary:
      'Accept that state was lost, and end the hold. Sequences skip ahead, and work continues.',
    request: v.object({
      replaces: v.optional(
        installationId(
          'The id of a lost installation, whose applications work with this one from now on.',
        ),
      ),
      skip: v.optional(
        v.pipe(
          requestFields.whole(
            'How many numbers each sequence skips; 0 if nothing was lost. By default they skip so many that none can repeat, and get 16 digits.',
          ),
          v.safeInteger(),
        ),
      ),
    }),
    response: v.object({ wasHeld: v.boolean(), skip: v.nullable(v.number()) }),
  }),
  check: method({
    http: 'GET /check',
    role: 'service',
    summary: 'For applications: compare the position that one remembers with the journal.',
    request: v.object({
      id: installationId('The installation that the application has worked with.'),
      proof: v.optional(requestFields.text('The signed position; empty if it has none.'), ''),
      application: requestFields.text('The name of the application.', 1024),
    }),
    response: v.object({ isAccepted: v.boolean(), position: InstallationPosition }),
  }),
})

export const installationApi = withPreconditions(contract, {
  release: { read: 'show', select: ({ hold }) => ({ heldSince: hold?.since ?? null }) },
})
