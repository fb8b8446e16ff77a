import { test } from 'node:test'
import { assertTransparent, chooseSeeds } from './compare.ts'
import { http2Suite } from './http2/suite.ts'
import { sidecarPaths as paths } from './paths.ts'

const command = 'npm run test:system -- differential/http2'

test('both ends of an HTTP/2 stream see the same with and without sidecars', (t) =>
  assertTransparent(t, http2Suite, { paths, seeds: chooseSeeds(30), command }))
