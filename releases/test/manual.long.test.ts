/** The code in the users' pages of the last release works with today's packages and commands. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkBlocks } from '@settee/docs/check-blocks'
import { readPages } from '@settee/docs/pages'
import { assertAcceptedBreaks } from '../src/accepted-breaks.ts'
import { checkOut } from '../src/checkout.ts'
import { readLastRelease } from '../src/published.ts'

const { name, commit } = readLastRelease()

test(`the manual of ${name} compiles, its tests pass, and its commands exist`, async () => {
  using checkout = await checkOut(commit)
  const pages = readPages(undefined, checkout.path).filter(({ path }) =>
    /^(README|docs\/(?!internals|contributing))/.test(path),
  )
  assert.ok(pages.length > 100, `only ${pages.length} pages were found`)
  assertAcceptedBreaks('manual', await checkBlocks(pages))
})
