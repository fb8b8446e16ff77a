/** The delay levels of sends and retries, in the syntax of RocketMQ's `messageDelayLevel`. */

/** The delay of each level in ms, from level 1 on. */
export type DelayLevels = readonly number[]

export const defaultDelayLevels = '1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h'

const unitMs: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const maxDelayMs = 3650 * unitMs.d!

/** @param text a text that {@link areDelayLevels} accepts. */
export function parseDelayLevels(text: string): DelayLevels {
  const levels = text.trim().split(/\s+/)
  return levels.map((level) => Number(level.slice(0, -1)) * unitMs[level.slice(-1)]!)
}

export function areDelayLevels(text: string): boolean {
  return (
    /^\d+[smhd](?:\s+\d+[smhd])*$/.test(text.trim()) &&
    parseDelayLevels(text).every((delayMs) => delayMs <= maxDelayMs)
  )
}

/** @param level from 1; a level above the last counts as the last. */
export function delayOfLevel(levels: DelayLevels, level: number): number {
  return levels[Math.min(level, levels.length) - 1]!
}
