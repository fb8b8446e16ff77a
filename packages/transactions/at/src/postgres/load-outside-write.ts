/** Only applications that write outside of global transactions need this code. */
import type * as OutsideWrite from './outside-write.ts'

let loading: Promise<typeof OutsideWrite> | undefined

export function loadOutsideWrite(): Promise<typeof OutsideWrite> {
  return (loading ??= import('./outside-write.ts'))
}
