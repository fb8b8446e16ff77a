/** Adds the members that `SeataCall` and `SeataPeer` had in the first release. */
import { addMembers, warnDeprecated } from '@settee/kit/internal'
import { Calls } from '@settee/wire/internal'
import { SeataCall, SeataPeer } from '../protocol/peer.ts'

declare module '../protocol/peer.ts' {
  interface SeataCall {
    /** @deprecated Keep the peer in a field of your own. */
    peer: SeataPeer | undefined
  }
  interface SeataPeer {
    /**
     * Fails a pending call with SETTEE_WIRE_TIMEOUT.
     * @deprecated Use `cancel`, which forgets the call without failing it.
     */
    giveUp(call: SeataCall): void
  }
}

addMembers(SeataCall, {
  get peer(): SeataPeer | undefined {
    warnDeprecated('SeataCall.peer', 'keep the peer in a field of your own')
    return this.owner instanceof Calls ? (this.owner.peer as SeataPeer) : undefined
  },
  // A subclass may still use the name.
  set peer(value) {
    Object.defineProperty(this, 'peer', { value, writable: true, enumerable: true })
  },
})

addMembers(SeataPeer, {
  giveUp(call) {
    warnDeprecated('SeataPeer.giveUp()', 'use cancel()')
    call.expire()
  },
})
