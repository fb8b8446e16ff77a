/** Recognizes the names of the tables that Settee keeps on the shards. */

/** Also matches PostgreSQL's schema `settee_shard`. Valid in JavaScript, MySQL and MariaDB. */
export const ownNamePattern =
  'settee_(barrier|sequence|move(_fence|_(log|guard)_[0-9a-f]{16})?|shard(_[0-9a-z_]+)?)'

const wholeName = new RegExp(`^(ix_settee_barrier_created|${ownNamePattern})$`)
const word = new RegExp(`\\b${ownNamePattern}\\b`, 'i')
const listItem = `(?:ONLY\\s+)?(?:(?:"[^"]+"|\`[^\`]+\`|\\w+)\\.)?["\`]?\\b${ownNamePattern}\\b["\`]?(?!\\.)`
const itemWithComma = new RegExp(`,\\s*${listItem}|${listItem}\\s*,`, 'i')

/** @param name in lower case. */
export function isOwnName(name: string): boolean {
  return wholeName.test(name)
}

/** Also true for a text that has the pattern. */
export function mentionsOwnName(text: string): boolean {
  return word.test(text) || text.includes(ownNamePattern)
}

/** Removes Settee's names from the list of a DROP or TRUNCATE, except for its last remaining item. */
export function withoutOwnNames(text: string): string {
  const shorter = text.replace(itemWithComma, ' ')
  return shorter === text ? text : withoutOwnNames(shorter)
}
