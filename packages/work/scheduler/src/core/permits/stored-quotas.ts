/**
 * What the journal of partition 0 knows about the rates with long periods. It is an upper bound: a
 * start is stored before it happens, or else the offer that allows it.
 */
import { flag, list, struct, text, uint } from '@settee/kit/internal/fields'
import type { FieldReader, FieldWriter, ValueOf } from '@settee/kit/internal/fields'
import type { Limit } from '../../protocol/limit.ts'
import { limitField } from '../../protocol/permits.ts'
import { haveSameShape, StartWindow, type WindowShape } from './start-window.ts'

export interface StoredQuota {
  limit: Limit
  windows: StartWindow[]
  /** By key: the offers that other partitions have, and may use at any time. */
  readonly openCounts: Map<string, number>
}

/** The part of the scheduler's state that this file uses. */
interface QuotaState {
  readonly quotas: Map<string, StoredQuota>
  readonly steadyMs: number
}

const shapeFields = { periodMs: uint, isPerKey: flag }

/** `startCount` is added, and `openCount` replaces the earlier one. @format */
export const quotaUseFields = struct({
  limit: limitField,
  windows: list(struct<WindowShape>(shapeFields)),
  uses: list(struct({ key: text, startCount: uint, openCount: uint })),
})
export type QuotaUse = ValueOf<typeof quotaUseFields>

export function useQuota(
  { quotas, steadyMs }: QuotaState,
  { limit, windows, uses }: QuotaUse,
): number {
  let quota = quotas.get(limit.name)
  if (quota === undefined)
    quotas.set(limit.name, (quota = { limit, windows: [], openCounts: new Map() }))
  const known = quota.windows
  quota.limit = limit
  quota.windows = windows.map(
    (shape) => known.find((one) => haveSameShape(one, shape)) ?? StartWindow.derive(shape, known),
  )
  for (const { key, startCount, openCount } of uses) {
    if (startCount > 0) for (const window of quota.windows) window.add(key, startCount, steadyMs)
    if (openCount > 0) quota.openCounts.set(key, openCount)
    else quota.openCounts.delete(key)
  }
  return 1
}

export function pruneQuotas({ quotas, steadyMs }: QuotaState): number {
  for (const [name, { windows, openCounts }] of quotas) {
    for (const window of windows) window.prune(steadyMs)
    if (openCounts.size === 0 && windows.every(({ isEmpty }) => isEmpty)) quotas.delete(name)
  }
  return quotas.size
}

const log = list(uint)
/** @format */
const allQuotas = list(
  struct({
    limit: limitField,
    windows: list(
      struct({ ...shapeFields, sharedLog: log, logs: list(struct({ key: text, log })) }),
    ),
    openCounts: list(struct({ key: text, count: uint })),
  }),
)

export const quotaSection = {
  isUsed: ({ quotas }: QuotaState): boolean => quotas.size > 0,
  write(writer: FieldWriter, { quotas }: QuotaState): void {
    const plainQuotas = Array.from(quotas.values(), ({ limit, windows, openCounts }) => ({
      limit,
      windows: windows.map(({ periodMs, isPerKey, sharedLog, logs }) => ({
        periodMs,
        isPerKey,
        sharedLog,
        logs: Array.from(logs, ([key, entries]) => ({ key, log: entries })),
      })),
      openCounts: Array.from(openCounts, ([key, count]) => ({ key, count })),
    }))
    allQuotas.write(writer, plainQuotas)
  },
  read(reader: FieldReader, { quotas }: QuotaState): void {
    for (const { limit, windows, openCounts } of allQuotas.read(reader)) {
      const restored = windows.map((stored) => {
        const window = new StartWindow(stored)
        window.sharedLog = stored.sharedLog.slice()
        for (const one of stored.logs) window.logs.set(one.key, one.log.slice())
        return window
      })
      const counts = new Map(openCounts.map(({ key, count }) => [key, count]))
      quotas.set(limit.name, { limit, windows: restored, openCounts: counts })
    }
  },
}
