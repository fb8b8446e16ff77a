import { test } from 'node:test'
import { interruptRestore } from './support/interrupted-restore.ts'

test('restore into a folder', (t) => interruptRestore(t, () => ''))
