import { test } from 'node:test'
import { assertTransparent, chooseSeeds } from './compare.ts'
import { http1Suite } from './http1.ts'
import { http2Suite } from './http2/suite.ts'

const { createFilterPaths } = await import('./wasm-path.ts')
const command = 'npm run test:system -- differential/wasm'

test('in many exchanges, filters that write back what they read change nothing in HTTP/1.1', (t) =>
  assertTransparent(t, http1Suite, {
    paths: createFilterPaths(t),
    seeds: chooseSeeds(1500),
    command,
  }))

test('in many exchanges, filters that write back what they read change nothing in HTTP/2', (t) =>
  assertTransparent(t, http2Suite, {
    paths: createFilterPaths(t),
    seeds: chooseSeeds(1500),
    command,
  }))
