/** RocketMQ's default delay levels. */

const levelSeconds = [
  1, 5, 10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600, 1200, 1800, 3600, 7200,
]

/** @param level from 1; a level above the last counts as the last. */
export function delayOfLevel(level: number): number {
  return 1000 * levelSeconds[Math.min(level, levelSeconds.length) - 1]!
}
