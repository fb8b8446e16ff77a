/** Reads the bootstraps from the guide, and replaces their example ports and file names. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface XdsAccess {
  /** The xDS ports of the nodes, each `127.0.0.1:PORT`. */
  readonly addresses: readonly string[]
  readonly token?: string
  /** The folder with `ca.crt`, `edge.crt` and `edge.key`. */
  readonly tlsDir?: string
}

const guide = readFileSync(join(import.meta.dirname, '../../../../docs/sidecar/xds.md'), 'utf8')

function readBlock(word: string): string {
  const blocks = Array.from(guide.matchAll(/^```(?:json|yaml)\n(.*?)^```/gms), ([, text]) => text!)
  return blocks.find((text) => text.includes(word)) ?? assert.fail(`no block has "${word}"`)
}

/** Fails if the guide has changed, so that no client connects to a default port. */
function replace(text: string, example: string, value: string): string {
  assert.ok(text.includes(example), `the guide's bootstrap lacks "${example}"`)
  return text.replaceAll(example, value)
}

function readTlsBlock(word: string, tlsDir: string): string {
  return readBlock(word).replaceAll(/\w+\.(?:crt|key)\b/g, (name) => join(tlsDir, name))
}

export function createEnvoyBootstrap({ addresses, token = 'none', tlsDir }: XdsAccess): string {
  const block = replace(replace(readBlock('ads_config'), 'TOKEN', token), ':10000', ':0')
  const [line = 'port_value: 18000'] = /^ *- endpoint:.*18000.*\n/m.exec(block) ?? []
  const lines = addresses.map((address) => line.replace('18000', address.split(':')[1]!))
  const tls = tlsDir && readTlsBlock('transport_socket:', tlsDir).replaceAll(/^(?=.)/gm, '      ')
  return replace(block, line, lines.join('')) + (tls ?? '')
}

/** Envoy merges this into its bootstrap. */
export function createOwnListener(): string {
  return replace(readBlock('tcp_proxy'), '10001', '0')
}

export function createGrpcBootstrap({ addresses, token = 'none', tlsDir }: XdsAccess): string {
  const uri = addresses.length === 1 ? addresses[0]! : `ipv4:${addresses.join(',')}`
  const block = replace(replace(readBlock('xds_servers'), 'TOKEN', token), '127.0.0.1:18000', uri)
  if (tlsDir === undefined) return block
  return replace(block, '[{ "type": "insecure" }]', readTlsBlock('ca_certificate_file', tlsDir))
}
