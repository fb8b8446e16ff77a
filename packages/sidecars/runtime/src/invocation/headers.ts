/** Which headers travel with an invocation, and their forms in HTTP and gRPC. */
import type { Headers } from './contract.ts'

type AnyHeaders = Readonly<Record<string, string | string[] | undefined>>

/** They describe one connection, or the framing of one message. */
const hopByHop =
  /^(:.*|(proxy-)?connection|keep-alive|transfer-encoding|upgrade|http2-settings|te|trailer|proxy-auth\w+|host|expect|content-length)$/

/** The runtime consumes or sets them. */
const runtimeHeader =
  /^(dapr-(api-token|app-id|calle[re]-(app-id|namespace))|tx-xid|settee-verified-caller)$/

/** As in Dapr, these HTTP headers get the prefix `dapr-` in gRPC metadata. */
const httpOnlyHeader =
  /^(accept(-charset|-language|-ranges)?|cache-control|content-type|cookie|date|from|if-.*|max-forwards|origin|pragma|referer|via|warning)$/

/** Returns the headers that go from one application to the other. */
export function forwardedHeaders(headers: AnyHeaders): Headers {
  const named = String(headers['connection'] ?? '')
    .toLowerCase()
    .split(/\s*,\s*/)
  return mapNames(headers, (name) => {
    // CGI and WSGI servers read an underscore as a hyphen.
    const plain = name.replaceAll('_', '-')
    const isGrpc = name.startsWith('grpc-') && name !== 'grpc-status-details-bin'
    const isDropped = isGrpc || hopByHop.test(plain) || runtimeHeader.test(plain)
    return isDropped || named.includes(name) ? undefined : name
  })
}

/** Returns the metadata of a gRPC call as headers of the body that its message contains. */
export function fromMetadata(metadata: AnyHeaders, contentType: string): Headers {
  const headers = forwardedHeaders({ ...metadata, 'content-type': undefined })
  return contentType === '' ? headers : { ...headers, 'content-type': contentType }
}

/** Leaves out what gRPC cannot carry, because its libraries would fail the whole call. */
export function toMetadata(headers: Headers): Headers {
  return mapNames(headers, (name, value) => {
    if (!/^[\w.-]+$/.test(name) || !/^[ -~]*$/.test(String(value))) return undefined
    return httpOnlyHeader.test(name) ? `dapr-${name}` : name
  })
}

/** Over HTTP, only the content type can say that a body is a protobuf message. */
export function withProtobufType(headers: Headers, typeUrl: string | undefined): Headers {
  return typeUrl ? { ...headers, 'content-type': 'application/x-protobuf' } : headers
}

function mapNames(
  headers: AnyHeaders,
  rename: (name: string, value: string | string[]) => string | undefined,
): Headers {
  const entries: (readonly [string, string | string[]])[] = []
  for (const [name, value] of Object.entries(headers)) {
    const newName = value === undefined ? undefined : rename(name.toLowerCase(), value)
    if (newName !== undefined) entries.push([newName, value!])
  }
  return Object.fromEntries(entries)
}
