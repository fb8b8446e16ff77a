/** Adds the field that publishers and subscriptions had in the first release. */
import { addMembers, warnDeprecated } from '@settee/kit/internal'
import { Publisher, Subscription } from '../core/model.ts'

declare module '../core/model.ts' {
  interface Publisher {
    /** @deprecated Use `session.address` and `session.number`. */
    get connectionId(): string
  }
  interface Subscription {
    /** @deprecated Use `session.address` and `session.number`. */
    get connectionId(): string
  }
}

for (const registration of [Publisher, Subscription]) {
  addMembers<Publisher | Subscription>(registration, {
    get connectionId() {
      warnDeprecated('"connectionId" of a publisher or subscription', 'use "session"')
      return `${this.session.address}#${this.session.number}`
    },
  })
}
