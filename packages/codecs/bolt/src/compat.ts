/** The names of earlier releases that `bolt` keeps working; see docs/contributing/deprecated-names.md. */
import { warnDeprecated } from '@settee/kit/internal'
import { Call, Calls, type ByteWriter } from '@settee/wire/internal'
import type { ContentCodec } from './content-codec.ts'
import { createHeaderKey, type HeaderKey } from './header-map.ts'
import type { BoltCall, BoltPeer } from './peer.ts'

/** @deprecated Settee sends no baggage in responses; write the prefix in your own code. */
export const responseBaggagePrefix = 'rpc_resp_baggage.'

/** @deprecated Use `typeof sofaHeader`. */
export interface SofaHeaderKeys {
  readonly targetService: HeaderKey
  readonly service: HeaderKey
  readonly methodName: HeaderKey
  readonly targetApp: HeaderKey
  readonly app: HeaderKey
  readonly protocol: HeaderKey
  readonly type: HeaderKey
  readonly deadlineRemainTime: HeaderKey
  readonly responseError: HeaderKey
  readonly traceContext: HeaderKey
}

/** The keys that `sofaHeader` had in earlier releases. */
export const deprecatedSofaHeaders = {
  /** @deprecated Use `createHeaderKey('sofa_head_target_app')`. */
  targetApp: createHeaderKey('sofa_head_target_app'),
  /** @deprecated Use `createHeaderKey('app')`. */
  app: createHeaderKey('app'),
  /** @deprecated Use `createHeaderKey('protocol')`. */
  protocol: createHeaderKey('protocol'),
  /** @deprecated Use `createHeaderKey('type')`. */
  type: createHeaderKey('type'),
} as const

/** A codec of this package. Leaving out `maxBytes`, as earlier releases did, is deprecated. */
export interface BuiltInCodec extends ContentCodec {
  encode(writer: ByteWriter, value: unknown, maxBytes?: number): void
}

/** The default of `maxBytes` in the built-in codecs: earlier releases had no such argument. */
export function defaultMaxBytes(): number {
  warnDeprecated('encode() of a codec without "maxBytes"', 'pass it as the third argument')
  return Infinity
}

/** The fields that `BoltCall` had in earlier releases. */
export abstract class DeprecatedBoltCall extends Call {
  /** @deprecated Keep the peer in a field of your own. */
  declare peer: BoltPeer | undefined

  static {
    // An accessor on the prototype adds no memory to each call, and a subclass may still use the
    // name.
    Object.defineProperty(this.prototype, 'peer', {
      get(this: Call) {
        warnDeprecated('BoltCall.peer', 'keep the peer in a field of your own')
        return this.owner instanceof Calls ? this.owner.peer : undefined
      },
      set(this: Call, value: unknown) {
        Object.defineProperty(this, 'peer', { value, writable: true, enumerable: true })
      },
    })
  }
}

/** The methods that `BoltPeer` had in earlier releases. */
export abstract class DeprecatedBoltPeer {
  /**
   * Fails a pending call with SETTEE_WIRE_TIMEOUT.
   * @deprecated Use `cancel`, which forgets the call without failing it.
   */
  giveUp(call: BoltCall): void {
    warnDeprecated('BoltPeer.giveUp()', 'use cancel()')
    call.expire()
  }
}
