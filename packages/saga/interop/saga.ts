/** `npm run interop -- saga`: the same state machines and faults through Seata's engine and ours. */
import type { Suite } from '@settee/interop/part'

export const parts: Suite['parts'] = { compare: () => import('./saga/compare.ts') }
