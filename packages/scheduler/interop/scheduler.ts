/** `npm run interop -- scheduler`: executors of XXL-Job under our scheduler, and our worker under its clients. */
import type { Suite } from '@settee/interop/part'

export const parts: Suite['parts'] = { xxl: () => import('./xxl/run.ts') }
