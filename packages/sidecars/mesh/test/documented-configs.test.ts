import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parseDataFile } from '@settee/kit'
import { checkMeshDocument } from '../src/config/document.ts'

test('each complete configuration in the manual is valid', () => {
  const paths = globSync(join(import.meta.dirname, '../../../../docs/sidecar/*.md'))
  const blocks = paths.flatMap((path) =>
    Array.from(readFileSync(path, 'utf8').matchAll(/^```yaml\n(.*?)^```/gms), ([, text]) => ({
      path,
      text: text!,
    })),
  )
  const complete = blocks.filter(
    ({ text }) => /^listeners:/m.test(text) && /^upstreams:/m.test(text),
  )
  assert.ok(complete.length >= 3)
  for (const { path, text } of complete) {
    const { fields } = parseDataFile(text, path, 'yaml')
    assert.doesNotThrow(() => checkMeshDocument(fields), path)
  }
})
