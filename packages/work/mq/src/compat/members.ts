/** Adds the members that earlier releases had on the broker, which `brokerOf` exposes. */
import { addMembers } from '@settee/kit/internal'
import { Broker } from '../server/broker.ts'

type Admin = Broker['admin']

declare module '../server/broker.ts' {
  interface Broker {
    /** @deprecated Use `retention`. */
    readonly upkeep: Broker['retention']
    /** @deprecated Use `admin.removeTopic`. */
    removeTopic(...given: Parameters<Admin['removeTopic']>): ReturnType<Admin['removeTopic']>
    /** @deprecated Use `admin.subscribe`. */
    subscribe(...given: Parameters<Admin['subscribe']>): ReturnType<Admin['subscribe']>
    /** @deprecated Use `admin.unsubscribe`. */
    unsubscribe(...given: Parameters<Admin['unsubscribe']>): ReturnType<Admin['unsubscribe']>
    /** @deprecated Use `admin.seek`. */
    seek(...given: Parameters<Admin['seek']>): ReturnType<Admin['seek']>
    /** @deprecated Use `admin.endDead`. */
    endDead(...given: Parameters<Admin['endDead']>): ReturnType<Admin['endDead']>
  }
}

addMembers(Broker, {
  get upkeep() {
    return this.retention
  },
  removeTopic(...given) {
    return this.admin.removeTopic(...given)
  },
  subscribe(...given) {
    return this.admin.subscribe(...given)
  },
  unsubscribe(...given) {
    return this.admin.unsubscribe(...given)
  },
  seek(...given) {
    return this.admin.seek(...given)
  },
  endDead(...given) {
    return this.admin.endDead(...given)
  },
})
