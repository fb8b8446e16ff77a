import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SiteEntry, SiteRecord } from './protocol.ts'
import { assignIds, findLookalike } from './records.ts'

/** An entry is `NAME=AUTHORITY.CERTIFICATE,…`, then `/UID` if stated, then `#ID` if the file has one. */
function parseEntry(text: string): SiteEntry {
  const [, name, credentials, uid, id] = /^(\w+)=([\w.,]+)(?:\/(\w*))?(?:#(.+))?$/.exec(text)!
  return {
    name: name!,
    credentials: credentials!.split(','),
    uid,
    id,
    theirTries: [],
    ownTriesAt: [],
  }
}

/** Applies the files in turn. Returns the ids for the last one, each with `~ID` of a lookalike. */
function identify(files: readonly string[]): string {
  let [records, result]: [readonly SiteRecord[], string] = [[], '']
  for (const file of files) {
    const entries = file.split(' ').map(parseEntry)
    const assigned = assignIds(records, entries, 'own')
    records = assigned.records
    assert.deepEqual(assignIds(records, entries, 'own'), assigned, 'a repetition changes nothing')
    const describe = (id = '?'): string => {
      const record = records.find((one) => one.id === id)
      return [id, (record && findLookalike(assigned, record)) ?? []].flat().join('~')
    }
    result = assigned.ids.map((id) => describe(id)).join(' ')
  }
  return result
}

const cases: Record<string, readonly [files: readonly string[], ids: string]> = {
  'a renamed site keeps its id': [['shop=A.a', 'store=A.a', 'mall=A.a'], 'shop'],
  'two sites swap their names': [['shop=A.a mall=B.b', 'shop=B.b mall=A.a'], 'mall shop'],
  'a new site takes the name of a renamed one': [['shop=A.a', 'shop=B.b store=A.a'], 'shop-2 shop'],
  'an authority is replaced in two steps': [['shop=A.a', 'shop=A.a,B.a', 'store=B.a'], 'shop'],
  'new certificates under a known name wait for the uid': [['shop=A.a/u', 'shop=B.a'], '?'],
  'they are the same site with the same uid': [['shop=A.a/u', 'shop=B.b/u'], 'shop'],
  'they are a new site with another uid': [['shop=A.a/u', 'shop=B.a/x'], 'shop-2~shop'],
  'they are a new site without a uid': [['shop=A.a/u', 'shop=B.a/'], 'shop-2~shop'],
  'a site of 0.2.0 replaces its authority at once': [['shop=A.a/', 'shop=B.a'], 'shop'],
  'a site of 0.2.0 is replaced': [['shop=A.a/', 'shop=B.b'], 'shop-2~shop'],
  'a clone does not get the id of its original': [
    ['shop=A.a/u', 'shop=A.a test=B.b/u'],
    'shop test',
  ],
  'a uid alone does not get the id of a removed site': [['shop=A.a/u', 'mall=B.b/u'], 'mall~shop'],
  'a stated id joins two records for good': [
    ['shop=A.a/u', 'mall=B.b/u', 'mall=B.b#shop', 'mall=B.b'],
    'shop',
  ],
  'a stated id undoes a swap that was missed': [
    ['a=A.a b=B.b', 'a=A.a#b b=B.b#a', 'a=A.a b=B.b'],
    'b a',
  ],
  'a removed site returns': [['shop=A.a/u', 'shop=B.b/x', 'shop=B.b old=A.a'], 'shop-2 shop'],
}

for (const [name, [files, ids]] of Object.entries(cases))
  test(name, () => assert.equal(identify(files), ids))

test('a running gateway gives a restored control plane the id and the names back', () => {
  const remembered = { id: 'shop', names: ['shop', 'store'], firstOwnName: 'old' }
  const { records } = assignIds([], [{ ...parseEntry('mall=A.a'), remembered }], 'own')
  assert.partialDeepStrictEqual(records, [{ ...remembered, names: ['shop', 'store', 'mall'] }])
})
