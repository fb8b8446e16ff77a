/**
 * A map with a limit, for entries that may be forgotten. It is not for pure cores, or for the
 * clients that every service loads, whose start must load no other package.
 */
import { LRUCache } from 'lru-cache'

export type { LRUCache as LruCache }

/**
 * Beyond `maxCount` entries, the cache drops the one that was read or set least recently. With 0 it
 * keeps nothing.
 */
export function createLruCache<Key extends {}, Value extends {}>(
  maxCount: number,
): LRUCache<Key, Value> {
  // The option `max` would allocate all entries at once. The size must be positive, even for 0.
  return new LRUCache({ maxSize: 2 * maxCount + 1, sizeCalculation: () => 2 })
}
