/** Hashes that stand in files, and so must never change. The mixing is that of MurmurHash3. */

/** 32 bits, with a sign; each `seed` gives a hash that is independent of the others. */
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

/** A safe integer; 0 stands for the empty text. */
export function hash53(text: string): number {
  return text === '' ? 0 : (hash32(text, 1) >>> 11) * 2 ** 32 + (hash32(text, 2) >>> 0)
}
