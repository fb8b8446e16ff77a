import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { test } from 'node:test'
import type { Messages } from './translate.ts'

const packagesUrl = new URL('../../../../', import.meta.url)
const dictionaries: (readonly [path: string, messages: Messages])[] = []
for (const path of globSync('*/*/web/**/*messages.ts', { cwd: packagesUrl })) {
  const exported = (await import(new URL(path, packagesUrl).href)) as Record<string, Messages>
  for (const one of Object.values(exported)) if (one.catalogs) dictionaries.push([path, one])
}

const placeholdersOf = (text: string): string[] => [...new Set(text.match(/\{\w+\}/g))].toSorted()

test('the messages of every section are checked', () => {
  const packageOf = (path: string): string => path.split(/[/\\]/)[1]!
  const checked = new Set(dictionaries.map(([path]) => packageOf(path)))
  const sections = globSync('*/*/web/section.tsx', { cwd: packagesUrl }).map(packageOf)
  assert.ok(sections.length > 0)
  assert.deepEqual(new Set(sections).difference(checked), new Set())
})

test('each code of a catalog has a Chinese text with the same values as the English', () => {
  const catalogs = new Set(dictionaries.flatMap(([, messages]) => messages.catalogs!))
  assert.ok(catalogs.size >= 6)
  for (const { catalog, zh } of catalogs) {
    for (const [code, { text, former = [] }] of Object.entries(catalog.definitions)) {
      assert.deepEqual(placeholdersOf(zh[code]!), placeholdersOf(text), code)
      // The translation of a former wording must have all its values, too.
      for (const wording of former) {
        const missing = placeholdersOf(text).filter((name) => !wording.includes(name))
        assert.deepEqual(missing, [], code)
      }
    }
  }
})
