/**
 * The commands that change the coordinator's durable state. They are journaled and applied in order
 * on every node, so each carries its own time and ids, and applying one never reads a clock. Reads
 * (status, lock query) are not commands.
 */
import type { RepairChoice } from '../api.ts'
import type { CarriedBranch } from '../protocol/carried.ts'
import type { Claim } from '../protocol/claim.ts'
import type { BranchStatus, BranchType, GlobalStatus } from '../protocol/status.ts'
import type { ReservationTerms } from './reservations.ts'

interface Timed {
  /** Wall time in ms at which the command was proposed. */
  readonly now: number
}

interface OnTransaction extends Timed {
  readonly xid: string
}

export interface BeginCommand extends OnTransaction {
  readonly kind: 'begin'
  readonly transactionId: number
  readonly name: string
  readonly timeoutMs: number
  readonly applicationId: string
  readonly transactionServiceGroup: string
}

/** Reserves a block of xids; see reservations.ts. */
export interface ReserveCommand extends Timed {
  readonly kind: 'reserve'
  readonly terms: ReservationTerms
  /** See `ReservationRequest`. */
  readonly returnedId: number
}

/** Makes all reserved xids that have not begun unknown. Only a restore writes it. */
interface DropReservationsCommand extends Timed {
  readonly kind: 'dropReservations'
}

export interface BeginReservedCommand extends OnTransaction {
  readonly kind: 'beginReserved'
  /** The reserved name followed by a business key, or ''. */
  readonly name: string
}

export interface RegisterBranchCommand extends OnTransaction {
  readonly kind: 'registerBranch'
  readonly branchId: number
  readonly branchType: BranchType
  readonly resourceId: string
  readonly clientId: string
  /** `table:pk1,pk2;table2:pk`; only AT branches lock. */
  readonly lockKeys: string
  readonly applicationData: string
  /** How long the request has waited for a lock, in ms; 0 when it did not. */
  readonly lockWaitedMs: number
  /** The leader has admitted applicationData beyond `maxApplicationDataLength`. */
  readonly isLarge?: true
}

export interface ReportBranchCommand extends OnTransaction {
  readonly kind: 'reportBranch'
  readonly branchId: number
  readonly status: BranchStatus
  /**
   * Replaces the applicationData of the registration, which is how TCC updates its context. An
   * empty string keeps the existing data.
   */
  readonly applicationData: string
}

/** Removes an AT branch that has written nothing; see withdrawal.ts. */
export interface WithdrawBranchCommand extends OnTransaction {
  readonly kind: 'withdrawBranch'
  readonly branchId: number
}

export interface CommitCommand extends OnTransaction {
  readonly kind: 'commit'
}

/** Registers branches and commits, or does neither; see carried-commit.ts. */
export interface CarriedCommitCommand extends OnTransaction {
  readonly kind: 'carriedCommit'
  readonly clientId: string
  /** Whether the control plane may confirm the branches in place of the client. */
  readonly isTrusted: boolean
  /** At least one, in the order of joining. */
  readonly branches: readonly (CarriedBranch & { readonly branchId: number })[]
}

/** Commits several transactions, or none; see joint-commit.ts. It needs format version 6. */
export interface JointCommitCommand {
  readonly kind: 'jointCommit'
  readonly xids: readonly string[]
  readonly now: number
}

/** Gives an idempotency key to a transaction; see claim-key.ts. It needs format version 6. */
export interface ClaimCommand extends OnTransaction, Claim {
  readonly kind: 'claim'
}

export interface RollbackCommand extends OnTransaction {
  readonly kind: 'rollback'
  /** The caller's reason; may be empty. */
  readonly reason: string
}

/** The coordinator found the transaction past its timeout. */
export interface TimeOutCommand extends OnTransaction {
  readonly kind: 'timeOut'
}

/** A saga engine reports the saga's status. */
export interface GlobalReportCommand extends OnTransaction {
  readonly kind: 'globalReport'
  readonly status: GlobalStatus
}

/** The outcome of one phase-two attempt on one branch. */
export interface BranchOutcome {
  readonly xid: string
  /** -1 for the one call that ends a saga. */
  readonly branchId: number
  readonly status: BranchStatus
  /**
   * The error text, or empty. Together with a success status, it is the reason why an operator
   * resolved the branch.
   */
  readonly error: string
}

/** A batch of attempt outcomes, from one or several transactions. */
export interface BranchesEndedCommand extends Timed {
  readonly kind: 'branchesEnded'
  readonly outcomes: readonly BranchOutcome[]
}

/**
 * Resumes phase two, either because an operator retries a failed transaction or after a restart of
 * the coordinator. After a restart, the command only adds a timeline entry.
 */
export interface ResumeCommand extends OnTransaction {
  readonly kind: 'resume'
  readonly reason: string
}

/**
 * An operator has finished a failed transaction manually. Its locks are released, and it moves to
 * the history.
 */
export interface ForgetCommand extends OnTransaction {
  readonly kind: 'forget'
  readonly reason: string
}

/**
 * An operator has chosen the values for rows that were changed outside global transactions after a
 * branch wrote them. The rollback resumes, and sends the choice to the resource manager.
 */
export interface RepairBranchCommand extends OnTransaction {
  readonly kind: 'repairBranch'
  readonly branchId: number
  readonly choice: RepairChoice
  /** The operator who decided. */
  readonly by: string
  /** The reason; may be empty. */
  readonly note: string
}

/**
 * The coordinator's time jumps forward to `now`. The jump, `skippedMs`, does not count towards
 * timeouts.
 */
export interface SkipTimeCommand extends Timed {
  readonly kind: 'skipTime'
  readonly skippedMs: number
}

/** Erases users' data from a finished transaction; see erase.ts. */
export interface EraseCommand extends Timed {
  readonly kind: 'erase'
  readonly xid: string
}

export type Command =
  | BeginCommand
  | ReserveCommand
  | DropReservationsCommand
  | BeginReservedCommand
  | RegisterBranchCommand
  | ReportBranchCommand
  | WithdrawBranchCommand
  | CommitCommand
  | CarriedCommitCommand
  | JointCommitCommand
  | ClaimCommand
  | RollbackCommand
  | TimeOutCommand
  | GlobalReportCommand
  | BranchesEndedCommand
  | ResumeCommand
  | ForgetCommand
  | RepairBranchCommand
  | SkipTimeCommand
  | EraseCommand
