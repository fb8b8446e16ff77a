import { test } from 'node:test'
import { killDuringPurchases } from './support/random-kills.ts'

// A restarted service needs about a second to connect and read the table definitions.
test('no purchase is partly written after kills at random instants, on postgres', (t) =>
  killDuringPurchases(t, { db: 'postgres', killCount: 6, seed: 7, longestPauseMs: 3000 }))

test('no purchase is partly written after kills at random instants, on sqlite', (t) =>
  killDuringPurchases(t, { db: 'sqlite', killCount: 20, seed: 2026, longestPauseMs: 500 }))
