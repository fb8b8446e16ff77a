import { test } from 'node:test'
import { assertTransparent, chooseSeeds } from './compare.ts'
import { http1Suite } from './http1.ts'
import { sidecarPaths as paths } from './paths.ts'
import { tcpSuite } from './tcp.ts'

const command = 'npm run test:system -- differential/http1-tcp'

test('both ends of an HTTP/1.1 connection see the same with and without sidecars', (t) =>
  assertTransparent(t, http1Suite, { paths, seeds: chooseSeeds(50), command }))

test('both ends of a TCP connection see the same with and without sidecars', (t) =>
  assertTransparent(t, tcpSuite, { paths, seeds: chooseSeeds(25), command }))
