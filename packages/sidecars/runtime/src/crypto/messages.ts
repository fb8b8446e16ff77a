/** The protobuf messages of the cryptography API. */
import { bytes, flag, int, message, optional, text } from '@settee/protobuf/internal/schema'
import { apiMessage } from '../protocol/fields.ts'

const payload = message({ data: [1, bytes], sequence: [2, int] })

const encryptOptions = message({
  componentName: [1, text],
  keyName: [2, text],
  algorithm: [3, text],
  cipher: [10, text],
  omitsKeyName: [11, flag],
  decryptionKeyName: [12, text],
})

export const encryptRequest = apiMessage({
  options: [1, optional(encryptOptions)],
  payload: [2, optional(payload)],
})

export const decryptRequest = apiMessage({
  options: [1, optional(message({ componentName: [1, text], keyName: [12, text] }))],
  payload: [2, optional(payload)],
})

export const cryptoResponse = apiMessage({ payload: [1, payload] })
