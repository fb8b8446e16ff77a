import { test } from 'node:test'
import { interruptRestore } from './support/interrupted-restore.ts'
import { createRaftUrl } from './support/raft-nodes.ts'

test('restore into Raft', (t) => interruptRestore(t, () => createRaftUrl('a')))
