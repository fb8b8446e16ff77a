/** Hashes that are stored in files, and so must never change. */

/** A signed 32-bit hash with the mixing of MurmurHash3. Different seeds give independent hashes. */
export function hash32(text: string, seed: number): number {
  let hash = begin(text, seed)
  for (let i = 0; i < text.length; i++) hash = mix(hash, text.charCodeAt(i))
  return finish(hash)
}

/** Writes {@link hash32} with `seed` and the two following seeds, and reads the text only once. */
export function hash96(text: string, seed: number, words: Int32Array): Int32Array {
  let first = begin(text, seed)
  let second = begin(text, seed + 1)
  let third = begin(text, seed + 2)
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    first = mix(first, code)
    second = mix(second, code)
    third = mix(third, code)
  }
  words[0] = finish(first)
  words[1] = finish(second)
  words[2] = finish(third)
  return words
}

function begin(text: string, seed: number): number {
  return Math.imul(seed, 0x9e3779b1) ^ text.length
}

function mix(hash: number, code: number): number {
  const product = Math.imul(hash ^ code, 0xcc9e2d51)
  return product ^ (product >>> 15)
}

function finish(mixed: number): number {
  let hash = Math.imul(mixed, 0x85ebca6b)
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
