/** What an external engine needs in the control plane, to answer queries of its own. */
export { childOf, hasChild, isChildOf, waitForStarts } from '../admin/children.ts'
export { recordingsOf } from '../admin/recording.ts'
export { stopFiring } from '../admin/terminate.ts'
