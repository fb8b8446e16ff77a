/** The properties of a client's connection. They are read once, because a closed socket has none. */
import type { X509Certificate } from 'node:crypto'
import type { TLSSocket } from 'node:tls'
import type { Source } from '../proxy/listener-state.ts'

/** A text becomes UTF-8, a number 8 bytes in little-endian order, and a boolean one byte. */
export type PropertyValue = string | number | bigint | boolean | Uint8Array | undefined
export type Properties = Readonly<Record<string, PropertyValue>>

const known = new WeakMap<Source, ReadonlyMap<string, PropertyValue>>()
let lastId = 0

export function readConnectionProperties(source: Source): ReadonlyMap<string, PropertyValue> {
  let properties = known.get(source)
  if (properties === undefined)
    known.set(source, (properties = new Map(Object.entries(describeConnection(source)))))
  return properties
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1))
}

function describeConnection({ remoteAddress, destination, tls, transport }: Source): Properties {
  const socket = transport?.socket
  const remote = formatAddress(remoteAddress, socket?.remotePort)
  const local = destination || formatAddress(socket?.localAddress ?? '', socket?.localPort)
  const isMutual = tls?.certificate !== undefined
  return {
    'source.address': remote,
    'source.port': portOf(remote),
    'destination.address': local,
    'destination.port': portOf(local),
    'connection.id': ++lastId,
    connection_id: lastId,
    'connection.mtls': isMutual,
    ...(socket !== undefined &&
      'encrypted' in socket &&
      describeTls(socket as TLSSocket, isMutual)),
  }
}

function describeTls(socket: TLSSocket, isMutual: boolean): Properties {
  const peer = isMutual ? socket.getPeerX509Certificate() : undefined
  return {
    'connection.requested_server_name': socket.servername || '',
    'connection.tls_version': socket.getProtocol() ?? undefined,
    'connection.sha256_peer_certificate_digest': peer?.fingerprint256
      .replaceAll(':', '')
      .toLowerCase(),
    ...describeCertificate('local', socket.getX509Certificate()),
    ...describeCertificate('peer', peer),
  }
}

function describeCertificate(side: string, certificate: X509Certificate | undefined): Properties {
  if (certificate === undefined) return {}
  // Node writes a name with a comma or a quote as JSON, and escapes the comma.
  const names = certificate.subjectAltName?.split(', ') ?? []
  const findName = (prefix: string): string | undefined => {
    const text = names.find((name) => name.startsWith(prefix))?.slice(prefix.length)
    return text?.startsWith('"') ? (JSON.parse(text) as string) : text
  }
  // RFC 2253 lists the parts in the reverse order. A certificate may have no subject.
  const parts = (certificate.subject as string | undefined)?.split('\n') ?? []
  return {
    [`connection.subject_${side}_certificate`]: parts.toReversed().join(','),
    [`connection.dns_san_${side}_certificate`]: findName('DNS:'),
    [`connection.uri_san_${side}_certificate`]: findName('URI:'),
  }
}

function formatAddress(anyIp: string, port = 0): string {
  const ip = anyIp.replace(/^::ffff:(?=\d+\.)/, '')
  return ip.includes(':') ? `[${ip}]:${port}` : `${ip}:${port}`
}
