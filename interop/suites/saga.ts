/**
 * `npm run interop -- saga`: runs the same state machines and faults in Seata's engine and in
 * Settee.
 */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = { compare: () => import('./saga/compare.ts') }
