import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { cursorPattern } from '../protocol/queries.ts'
import { mergePages, narrowCursor, type Part } from './merge-pages.ts'

interface Entry {
  readonly part: Part
  readonly at: number
  readonly id: number
  readonly matches: boolean
}

const parts = ['stuck', 'open', 'ended'] as const
const rankOf = (part: string): number => parts.indexOf(part as Part)
const newestFirst = (one: Entry, other: Entry): number => other.at - one.at || other.id - one.id

function compare(one: Entry, other: Entry): number {
  const order = newestFirst(one, other)
  return rankOf(one.part) - rankOf(other.part) || (one.part === 'ended' ? order : -order)
}

/** A partition's list as list.ts orders it. A search examines at most `maxScanned` entries. */
function listPage(all: readonly Entry[], limit: number, maxScanned: number, cursor = 'stuck.0') {
  const [part = '', first, second] = cursor.split('.')
  const follows = ({ at, id }: Entry): boolean =>
    part === 'ended' ? (at - Number(first) || id - Number(second)) < 0 : id > Number(first)
  const rest = all.filter((one) =>
    one.part === part ? follows(one) : rankOf(one.part) > rankOf(part),
  )
  const entries: Entry[] = []
  for (const [i, entry] of rest.entries()) {
    if (entry.matches) entries.push(entry)
    if (i + 1 === rest.length || (entries.length < limit && i + 1 < maxScanned)) continue
    return {
      entries,
      next: [entry.part, ...(entry.part === 'ended' ? [entry.at] : []), entry.id].join('.'),
    }
  }
  return { entries, next: null }
}

function listAll(lists: readonly (readonly Entry[])[], limit: number, maxScanned: number): Entry[] {
  const listed: Entry[] = []
  let cursor: string | undefined
  for (let pageCount = 0; pageCount <= lists.flat().length; pageCount++) {
    const pages = lists.map((all, partition) => ({
      partition,
      ...listPage(all, limit, maxScanned, narrowCursor(cursor, partition)),
    }))
    const { entries, next } = mergePages(pages, limit)
    assert.ok(entries.length <= limit)
    listed.push(...entries)
    if (next === null) return listed
    assert.match((cursor = next), cursorPattern)
  }
  assert.fail('the pages do not end')
}

const drafts = fc.array(
  fc.record({ part: fc.constantFrom(...parts), pause: fc.nat(2), matches: fc.boolean() }),
  { maxLength: 12 },
)
const partitions = fc.array(drafts, { minLength: 1, maxLength: 4 }).map((lists) =>
  lists.map((list, partition) => {
    let at = 0
    return list
      .map(({ pause, ...rest }, i) => ({
        ...rest,
        at: (at += pause),
        id: partition * 1e12 + i + 1,
      }))
      .sort(compare)
  }),
)

test('merged pages have every match once and in order, also if searches stop early', async () => {
  const scanLimit = fc.constantFrom(1, 2, 5, Infinity)
  await fc.assert(
    fc.property(
      partitions,
      fc.integer({ min: 1, max: 6 }),
      scanLimit,
      (lists, limit, maxScanned) => {
        const expected = lists
          .flat()
          .filter(({ matches }) => matches)
          .sort(compare)
        const listed = listAll(lists, limit, maxScanned)
        if (maxScanned === Infinity) assert.deepEqual(listed, expected)
        assert.deepEqual(listed.toSorted(compare), expected)
        const outline = (entries: Entry[]) =>
          entries.map((one) => (one.part === 'ended' ? one : one.part))
        assert.deepEqual(outline(listed), outline(expected))
      },
    ),
    { seed: 56, numRuns: 300 },
  )
})

test('a delayed start does not hold back the later firings of its partition', () => {
  const open = (id: number, at: number): Entry => ({ part: 'open', id, at, matches: true })
  const lists = [[open(1, 9000), open(2, 10)], [open(1e12 + 1, 20)]]
  assert.deepEqual(listAll(lists, 3, Infinity), lists.flat())
})
