import assert from 'node:assert/strict'
import { test } from 'node:test'
import { release } from '@settee/kit/internal'
import { readClientRelease, releaseLine } from './client-release.ts'

test('a transaction manager of 0.3.0 is told from later ones and from other clients', () => {
  assert.equal(readClientRelease('settee-carry=1\n'), '0.3.0')
  assert.equal(readClientRelease('settee-carry=1\nsettee-offers=1\n'), '')
  assert.equal(readClientRelease('vgroup=default_tx_group\nip=10.0.0.1\n'), '')
  assert.equal(readClientRelease(`${releaseLine}settee-carry=1\n`), release)
})
