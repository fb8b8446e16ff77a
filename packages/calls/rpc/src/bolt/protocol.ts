/**
 * The format of a Settee call on Bolt. It has SOFARPC's own headers (see `bolt`). The content is
 * Hessian for a Java method, protobuf for a proto method, and otherwise JSON, which between Settee
 * peers also carries the values that JSON lacks (`valueCodec`). Further headers:
 *
 *     TX_XID                 xid of the global transaction, as Seata's SOFARPC filter sends it
 *     new_rpc_trace_context  position in the trace, as SOFATracer writes it
 *     rpc_req_baggage.NAME   baggage, as SOFARPC sends it
 *     settee-caller          proof of the caller's token; settee-forwarded-caller is set by a gateway
 *     settee-tx              on a response: what the call has done in the transaction (`callReport`)
 *     settee_error           on a failure: {"code", "retryable", "details"} of the typed error, its
 *                            HTTP "status" if it declares one, "isPassedOn" if the failure came from
 *                            a call that the handler made, and "isDeclined" if the call has had no
 *                            effect. The content has the message, as in SOFARPC.
 *
 * To cancel a call, the client sends a oneway request of class `settee.rpc.Cancel` whose content is
 * the request id. A stopping server sends Settee clients a oneway request of class
 * `settee.rpc.Shutdown`. The client sends the same request back, as its last one on the connection.
 * Clients of release 0.1 ignore it.
 */
import {
  codecId,
  createBytesCodec,
  createHeaderKey,
  createRequestTemplate,
  jsonCodec,
  type ContentCodec,
  type HeaderKey,
  type RequestTemplate,
} from '@settee/bolt/internal'
import {
  reportHeader,
  callerProofHeader,
  forwardedCallerHeader,
  type SetteeError,
} from '@settee/kit/internal'
import type { ProtoMessage } from '../proto/message.ts'

export const xidHeader: HeaderKey = createHeaderKey('TX_XID')
export const proofHeader: HeaderKey = createHeaderKey(callerProofHeader)
export const forwardedHeader: HeaderKey = createHeaderKey(forwardedCallerHeader)
export const transactionHeader: HeaderKey = createHeaderKey(reportHeader)
export const errorHeader: HeaderKey = createHeaderKey('settee_error')

export const cancelClass = 'settee.rpc.Cancel'

export const cancelTemplate: RequestTemplate = createRequestTemplate({
  codec: jsonCodec,
  className: cancelClass,
  oneway: true,
})

export const shutdownClass = 'settee.rpc.Shutdown'

export const shutdownTemplate: RequestTemplate = createRequestTemplate({
  codec: jsonCodec,
  className: shutdownClass,
  oneway: true,
})

/**
 * SOFARPC cannot read empty content, and its failover would run the handler again. So a protobuf
 * message without fields is sent as field 19000 with the value 0, a number that no message may use.
 */
const emptyMessage = Uint8Array.of(0xc0, 0xa3, 0x09, 0x00)

/** The codec of one side of a protobuf call. */
export function createProtobufCodec(
  sent: ProtoMessage<unknown>,
  received: ProtoMessage<unknown>,
): ContentCodec {
  return {
    id: codecId.protobuf,
    encode(writer, value, maxBytes) {
      const bytes = sent.encode(value)
      bytesCodec.encode(writer, bytes.length === 0 ? emptyMessage : bytes, maxBytes)
    },
    decode(bytes, start, end) {
      const content = bytes.subarray(start, end)
      return received.decode(content.equals(emptyMessage) ? content.subarray(0, 0) : content)
    },
  }
}

const bytesCodec = createBytesCodec(codecId.protobuf)

/** A failure that a Hessian response carries in place of the result. */
export class RemoteFailure {
  /** The error, unless the header `settee_error` describes it better. */
  readonly error: SetteeError
  readonly message: string

  constructor(error: SetteeError, message: string) {
    this.error = error
    this.message = message
  }
}
