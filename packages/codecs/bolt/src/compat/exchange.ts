/** Aliases for the exports that were renamed after release 6ed8e4b. */
import type { Listener } from '@settee/wire/internal'
import type { Exchanges } from '../exchange/protocol.ts'
import {
  createExchangeListener,
  type ExchangeListenerOptions,
  type ExchangeServerContext,
} from '../exchange/server.ts'

/** @deprecated Use {@link ExchangeServerContext}. */
export type DoorHouse = ExchangeServerContext

/** @deprecated Use {@link createExchangeListener}, whose option `ctx` replaces `house`. */
export function createExchangeDoor<All extends Exchanges>({
  house,
  ...options
}: Omit<ExchangeListenerOptions<All>, 'ctx'> & { readonly house: DoorHouse }): Listener {
  return createExchangeListener({ ...options, ctx: house })
}
