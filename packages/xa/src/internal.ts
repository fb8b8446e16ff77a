/** The protocol without a driver, for the simulation of this repository; no promise of stability. */
export type { Ending, XaBranch, XaDatabase, XaWork } from './database.ts'
export { XaResource } from './resource.ts'
