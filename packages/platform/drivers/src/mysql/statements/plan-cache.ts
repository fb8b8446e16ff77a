/** A cache of plans that drops the least recently used one. */
import type { MysqlMode } from '@settee/sql/internal/mysql'
import { createLruCache } from '@settee/kit/internal/lru-cache'

/** Longest text whose plan is cached. Longer texts are mostly INSERTs with many literals. */
const maxPlanLength = 8192

/** Caches the plans of statements, by text and parser mode. */
export function createPlanner<Plans extends {}>(
  maxPlans: number,
  analyze: (text: string, mode: MysqlMode) => Plans,
): typeof analyze {
  const plans = createLruCache<string, Plans>(maxPlans)
  return (text, mode) => {
    const key = modeKey(mode) + text
    const cachedPlans = plans.get(key)
    if (cachedPlans !== undefined) return cachedPlans
    const newPlans = analyze(text, mode)
    if (text.length > maxPlanLength) return newPlans
    plans.set(key, newPlans)
    return newPlans
  }
}

/** Encodes a combination of parser modes as one character. */
function modeKey(mode: MysqlMode): string {
  const bits = Object.values(mode).reduce((sum: number, isOn) => sum * 2 + Number(isOn), 0)
  return String.fromCharCode(0x20 + bits)
}
