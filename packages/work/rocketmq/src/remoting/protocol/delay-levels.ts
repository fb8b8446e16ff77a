/** The delay levels of sends and retries, in the syntax of RocketMQ's `messageDelayLevel`. */
import { durationMsOf } from '@settee/kit/internal'

/** The delay of each level in ms, from level 1 on. */
export type DelayLevels = readonly number[]

export const defaultDelayLevels = '1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h'

const maxDelayMs = 3650 * 86_400_000

/** @param text a text that {@link areDelayLevels} accepts. */
export function parseDelayLevels(text: string): DelayLevels {
  const levels = text.trim().split(/\s+/)
  return levels.map((level) => durationMsOf(level) ?? Number.NaN)
}

export function areDelayLevels(text: string): boolean {
  return (
    /^\d+[a-z](?:\s+\d+[a-z])*$/.test(text.trim()) &&
    parseDelayLevels(text).every((delayMs) => delayMs <= maxDelayMs)
  )
}

/** @param level from 1; a level above the last counts as the last. */
export function delayOfLevel(levels: DelayLevels, level: number): number {
  return levels[Math.min(level, levels.length) - 1]!
}
