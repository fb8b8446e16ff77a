import { test } from 'node:test'
import { assertTransparent, chooseSeeds } from './compare.ts'
import { http2Suite } from './http2/suite.ts'
import { sidecarPaths as paths } from './paths.ts'

const command = 'npm run test:system -- differential/http2'

test('thousands of HTTP/2 streams are the same with and without sidecars', (t) =>
  assertTransparent(t, http2Suite, { paths, seeds: chooseSeeds(3000), command }))
