/** Finds the most similar known name, for "did you mean" hints in error messages. */

const separator = /[._\-/ ]/

/**
 * Returns the candidate that `input` misspells, or else the only one that it abbreviates or
 * qualifies. Users follow a hint, so there is none if only a name with another meaning is similar.
 */
export function nearestOf(input: string, candidates: readonly string[]): string | undefined {
  const misspelt = candidates
    .map((name) => ({ name, distance: editDistance(input, name) }))
    .toSorted((a, b) => a.distance - b.distance)
    .find(({ name, distance }) => distance <= name.length / 2 && isMisspelling(input, name))
  if (misspelt !== undefined) return misspelt.name
  const related = new Set(candidates.filter((name) => isShortOrQualifiedForm(input, name)))
  return related.size === 1 ? [...related][0] : undefined
}

/**
 * Compares only the words that differ. Shared words would make `allow-remote` look like
 * `allow-plaintext`.
 */
function isMisspelling(input: string, name: string): boolean {
  const inputWords = input.toLowerCase().split(separator)
  const nameWords = name.toLowerCase().split(separator)
  while (nameWords.length > 0 && inputWords[0] === nameWords[0]) {
    inputWords.shift()
    nameWords.shift()
  }
  while (nameWords.length > 0 && inputWords.at(-1) === nameWords.at(-1)) {
    inputWords.pop()
    nameWords.pop()
  }
  const [written, meant] = [inputWords.join(''), nameWords.join('')]
  if (written === '' || meant === '') return true
  // The first letter is rarely mistyped, so a word that begins differently must be closer.
  const maxDistance = meant.length / (written[0] === meant[0] ? 2 : 3)
  return editDistance(written, meant) <= Math.max(1, maxDistance)
}

/** As `dead` is for `dead-letters`, and `http.token` for `token`. */
function isShortOrQualifiedForm(input: string, name: string): boolean {
  return (
    (name.startsWith(input) && separator.test(name.charAt(input.length))) ||
    (input.endsWith(name) && separator.test(input.charAt(input.length - name.length - 1)))
  )
}

/**
 * Levenshtein distance in which a swap of two adjacent letters, as in `dve`, counts as one edit. It
 * keeps only the last three rows of the table.
 */
export function editDistance(from: string, to: string): number {
  let beforePrevious: readonly number[] = []
  let previous = Array.from({ length: to.length + 1 }, (_, i) => i)
  for (let i = 1; i <= from.length; i++) {
    const row = [i]
    for (let j = 1; j <= to.length; j++) {
      const substitution = previous[j - 1]! + (from[i - 1] === to[j - 1] ? 0 : 1)
      const isSwapped = i > 1 && j > 1 && from[i - 1] === to[j - 2] && from[i - 2] === to[j - 1]
      const swap = isSwapped ? beforePrevious[j - 2]! + 1 : Infinity
      row.push(Math.min(substitution, swap, previous[j]! + 1, row[j - 1]! + 1))
    }
    beforePrevious = previous
    previous = row
  }
  return previous[to.length]!
}
