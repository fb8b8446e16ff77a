/** Adds the method that `Connection` had in the first release. */
import { addMembers, warnDeprecated } from '@settee/kit/internal'
import { Connection } from '../connection.ts'

declare module '../connection.ts' {
  interface Connection {
    /** @deprecated Use `takeSignOfLife`. */
    takeHasRead(): boolean
  }
}

addMembers(Connection, {
  takeHasRead() {
    warnDeprecated('Connection.takeHasRead()', 'use takeSignOfLife()')
    return this.takeSignOfLife()
  },
})
