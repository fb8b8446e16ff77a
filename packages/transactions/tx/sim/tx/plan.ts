/**
 * Derives the plan of a seed: the faults, and who moves how much money when. Each kind of fault
 * appears only in some seeds, because faults hide each other.
 */
import type { CoordinatorOptions } from '@settee/tx/internal/server'
import { createChance, type Chance } from '@settee/sim/chance'

export const faultKinds = [
  'coordinatorCrash',
  'crashInFlush',
  'applicationCrash',
  'databaseCrash',
  'databaseOutage',
  'databaseFaults',
  'phaseTwoFaults',
  'connectionBreak',
  'harshNetwork',
  'slowNetwork',
  'clockJump',
  'diskSlow',
  'diskFull',
  'diskFailure',
] as const
export type FaultKind = (typeof faultKinds)[number] | 'doomedBranches' | 'carryingStops'

/** One part of a transfer: one local transaction. */
export interface Leg {
  readonly database: number
  readonly postings: readonly { readonly account: string; readonly delta: number }[]
  readonly mode: 'AT' | 'TCC' | 'XA' | 'JavaXA'
}

export interface Send {
  /** It is sent after this many legs. */
  readonly legCount: number
  readonly application: number
}

export interface TransferPlan {
  readonly startMs: number
  /** The application that begins the transaction. */
  readonly application: number
  /** Empty for sagas. */
  readonly legs: readonly Leg[]
  /** A saga in steps within one application; empty for others. */
  readonly sagaDeltas: readonly number[]
  readonly isForwardOnly: boolean
  readonly timeoutMs: number
  /** The delay before the commit or rollback is requested. */
  readonly thinkMs: number
  /** The work fails after this many legs; Infinity if it does not fail. */
  readonly failsBehind: number
  /** Longest wait for global locks with row locks held. */
  readonly lockWaitMs: number
  /** How often it is tried again when it was rolled back. */
  readonly retries: number
  /** The application catches the errors of its TCC and XA legs, and commits anyway. */
  readonly swallows: boolean
  /** Messages, in the order of sending. */
  readonly sends: readonly Send[]
  readonly businessKey?: string | undefined
  /** Its legs start together. */
  readonly isParallel?: boolean
}

export interface SeedPlan {
  readonly seed: number
  readonly faults: ReadonlySet<FaultKind>
  readonly applicationCount: number
  readonly databaseCount: number
  readonly transfers: readonly TransferPlan[]
  /** Whether applications reserve xids and lock first. */
  readonly usesOffers: boolean
  /** Faults strike until then, in ms; {@link calmMs} at the latest. */
  readonly faultsUntilMs: number
  /** The limits of the coordinator's core. */
  readonly limits: CoordinatorOptions
}

/** When faults stop, in ms. */
export const calmMs = 16_000

export function planSeed(seed: number): SeedPlan {
  const chance = createChance(seed, 'plan')
  const share = chance.pick([0.2, 0.5, 0.8])
  const faults = new Set<FaultKind>(faultKinds.filter(() => chance.happens(share)))
  // Rarer than the others, because it lasts beyond the calm.
  if (createChance(seed, 'doom').happens(0.2)) faults.add('doomedBranches')
  if (createChance(seed, 'carrying stops').happens(0.4)) faults.add('carryingStops')
  const applicationCount = chance.integer(1, 3)
  const databaseCount = chance.integer(2, 4)
  const transferCount = chance.integer(12, 40)
  const accountCount = chance.integer(1, 4)
  // The transfers start together, to contend for rows, or one after the other, so that each meets a
  // different fault.
  const spreadMs = chance.pick([1500, calmMs - 2000, calmMs - 2000])
  const transfers = Array.from({ length: transferCount }, (_, index) =>
    planTransfer(createChance(seed, `transfer ${index}`), {
      applicationCount,
      databaseCount,
      accountCount,
      spreadMs,
    }),
  )
  // A short history: then only the ends of most transactions are remembered.
  const limits = chance.happens(0.3) ? { maxFinishedTransactions: 5 } : {}
  const faultsUntilMs = Math.min(spreadMs + 5000, calmMs)
  const plan = { seed, faults, faultsUntilMs, applicationCount, databaseCount, limits }
  if (![1, 6, 8].includes(seed % 10)) return { ...plan, transfers, usesOffers: false }
  const offers = createChance(seed, 'offers')
  return {
    ...plan,
    transfers: transfers.map((one) => adaptToOffers(one, offers)),
    usesOffers: true,
  }
}

function adaptToOffers(transfer: TransferPlan, chance: Chance): TransferPlan {
  const legs = chance.happens(0.1) ? [] : transfer.legs
  return {
    ...transfer,
    legs,
    // Only transactions with the same timeout share a reservation.
    timeoutMs: transfer.timeoutMs <= 400 ? 200 : 4000,
    businessKey: chance.pick(['order', undefined]),
    isParallel: legs.every(({ mode }) => mode === 'AT') && chance.happens(0.4),
  }
}

interface Size {
  readonly applicationCount: number
  readonly databaseCount: number
  readonly accountCount: number
  /** The time span within which all transfers start. */
  readonly spreadMs: number
}

function planTransfer(chance: Chance, size: Size): TransferPlan {
  const amount = chance.integer(1, 50)
  const isSaga = chance.happens(0.1)
  const legs = isSaga ? [] : planLegs(chance, size, amount)
  return {
    startMs: chance.between(0, size.spreadMs),
    application: chance.integer(0, size.applicationCount - 1),
    legs,
    sagaDeltas: isSaga ? [-amount, amount] : [],
    isForwardOnly: chance.happens(0.3),
    timeoutMs: chance.happens(0.2) ? chance.integer(20, 400) : chance.integer(1500, 6000),
    thinkMs: chance.happens(0.2) ? chance.between(10, 600) : 0,
    failsBehind: chance.happens(0.15) ? chance.integer(1, legs.length || 1) : Infinity,
    lockWaitMs: chance.pick([0, 100, 400]),
    retries: chance.integer(0, 2),
    swallows: chance.happens(0.6),
    sends: Array.from({ length: isSaga ? 0 : chance.pick([0, 0, 1, 3]) }, () => ({
      legCount: chance.integer(0, legs.length),
      application: chance.integer(0, size.applicationCount - 1),
    })),
  }
}

function planLegs(chance: Chance, size: Size, amount: number): readonly Leg[] {
  const databases = Array.from({ length: size.databaseCount }, (_, index) => index)
  const first = chance.pick(databases)
  const second = chance.pick(databases.filter((index) => index !== first))
  const account = (): string => `a${chance.integer(1, size.accountCount)}`
  const row = account()
  const leg = (database: number, name: string, delta: number): Leg => ({
    database,
    postings: [{ account: name, delta }],
    mode: 'AT',
  })
  switch (chance.integer(0, 5)) {
    // The same row twice in one transaction: undone from the last branch to the first.
    case 0:
      return [leg(first, row, -amount), leg(second, account(), amount + 7), leg(first, row, -7)]
    case 1: {
      const third = chance.pick(databases)
      return [
        leg(first, row, -amount - 3),
        leg(second, account(), amount),
        leg(third, account(), 3),
      ]
    }
    // Two rows in one local transaction.
    case 2: {
      const postings = [
        { account: 'a1', delta: -amount },
        { account: 'a2', delta: -1 },
      ]
      const ordered = chance.happens(0.5) ? postings : postings.toReversed()
      return [{ database: first, postings: ordered, mode: 'AT' }, leg(second, row, amount + 1)]
    }
    case 3: {
      const mode = () => chance.pick(['TCC', 'TCC', 'XA', 'XA', 'JavaXA'] as const)
      return [
        leg(first, row, -amount),
        { database: second, postings: [{ account: 'own', delta: amount + 5 }], mode: mode() },
        { database: first, postings: [{ account: 'own', delta: -5 }], mode: mode() },
      ]
    }
    default:
      return [leg(first, row, -amount), leg(second, account(), amount)]
  }
}
