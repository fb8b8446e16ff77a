/** The protobuf messages of bindings. */
import { bytes, int, repeated, text } from '@settee/protobuf/internal/schema'
import { apiMessage, stringMap } from '../protocol/fields.ts'
import { stateItem } from '../state/messages.ts'

/** Without `operation`, it is also the event of an input binding. */
export const bindingRequest = apiMessage({
  name: [1, text],
  data: [2, bytes],
  metadata: [3, stringMap],
  operation: [4, text],
})

export const bindingResponse = apiMessage({ data: [1, bytes], metadata: [2, stringMap] })

export const inputList = apiMessage({ names: [1, repeated(text)] })

export const eventResponse = apiMessage({
  storeName: [1, text],
  states: [2, repeated(stateItem)],
  to: [3, repeated(text)],
  data: [4, bytes],
  /** 0 is sequential, and 1 is parallel. */
  concurrency: [5, int],
})
