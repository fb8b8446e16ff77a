import { test } from 'node:test'
import { killDuringPurchases } from './support/random-kills.ts'

test('no purchase is partly written after kills at random instants, on sqlite', (t) =>
  killDuringPurchases(t, { db: 'sqlite', killCount: 20, seed: 2026, longestPauseMs: 500 }))
