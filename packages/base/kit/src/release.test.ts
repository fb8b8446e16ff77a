import assert from 'node:assert/strict'
import { test } from 'node:test'
import manifest from '../package.json' with { type: 'json' }
import { findReleaseRefusal, release } from './release.ts'

test('the stated release is that of the manifest', () => {
  assert.equal(release, manifest.version)
})

test('only releases before the previous one are refused, and the message names the way', () => {
  for (const version of ['0.4.0', '0.4.0-rc.1', '0.4.7', release, '0.10.0', '1.0.0', ''])
    assert.equal(findReleaseRefusal('it', version), undefined, version)
  for (const version of ['0.1.0', '0.3.0', '0.3.12'])
    assert.match(findReleaseRefusal('it', version)!, /upgrade through 0\.4\.0, or stop/)
})
