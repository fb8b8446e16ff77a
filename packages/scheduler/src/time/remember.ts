/** Puts a value into a cache, which is emptied when it has `maxSize` entries, and returns it. */
export function remember<K, V>(cache: Map<K, V>, maxSize: number, key: K, value: V): V {
  if (cache.size >= maxSize) cache.clear()
  cache.set(key, value)
  return value
}
