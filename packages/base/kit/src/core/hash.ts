/** Hashes that are stored in files, and so must never change. */

/** A signed 32-bit hash with the mixing of MurmurHash3. Different seeds give independent hashes. */
export function hash32(text: string, seed: number): number {
  let hash = Math.imul(seed, 0x9e3779b1) ^ text.length
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0xcc9e2d51)
    hash ^= hash >>> 15
  }
  hash = Math.imul(hash, 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}

/** A 53-bit hash, which is a safe integer. The empty text gives 0. */
export function hash53(text: string): number {
  return text === '' ? 0 : (hash32(text, 1) >>> 11) * 2 ** 32 + (hash32(text, 2) >>> 0)
}

/** Unsigned 32-bit FNV-1a over UTF-16 units. With the hash of a prefix as `seed`, it continues that. */
export function fnv1a(text: string, seed = 0x811c9dc5): number {
  let hash = seed
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash >>> 0
}
