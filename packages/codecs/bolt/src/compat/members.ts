/** Adds the members that `BoltCall` and `BoltPeer` had in the first release. */
import { addMembers, warnDeprecated } from '@settee/kit/internal'
import { Calls } from '@settee/wire/internal'
import { BoltCall, BoltPeer } from '../peer.ts'

declare module '../peer.ts' {
  interface BoltCall {
    /** @deprecated Keep the peer in a field of your own. */
    peer: BoltPeer | undefined
  }
  interface BoltPeer {
    /**
     * Fails a pending call with SETTEE_WIRE_TIMEOUT.
     * @deprecated Use `cancel`, which forgets the call without failing it.
     */
    giveUp(call: BoltCall): void
  }
}

addMembers(BoltCall, {
  get peer(): BoltPeer | undefined {
    warnDeprecated('BoltCall.peer', 'keep the peer in a field of your own')
    return this.owner instanceof Calls ? (this.owner.peer as BoltPeer) : undefined
  },
  // A subclass may still use the name.
  set peer(value) {
    Object.defineProperty(this, 'peer', { value, writable: true, enumerable: true })
  },
})

addMembers(BoltPeer, {
  giveUp(call) {
    warnDeprecated('BoltPeer.giveUp()', 'use cancel()')
    call.expire()
  },
})
