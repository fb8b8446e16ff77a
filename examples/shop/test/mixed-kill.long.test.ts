import { test } from 'node:test'
import { firstSeed, killAndAudit } from './support/mixed-kill.ts'

test('purchases stay atomic under random kills, with XA on both databases and AT on PostgreSQL', (t) =>
  killAndAudit(t, ['order', 'stock'], firstSeed + 1))

test('purchases stay atomic under random kills, with AT on both databases and XA on PostgreSQL', (t) =>
  killAndAudit(t, ['account'], firstSeed))
