/** Reads the TLS files of a collector. Only a process that has a collector loads this file. */
import { createTrustOptions, parsePrivateKey, readPemFile } from '@settee/kit/internal/pem'
import type { Collector } from './collectors.ts'
import type { OtelVariables } from './otel-variables.ts'

export function readCollectorTls(signal: string, variables: OtelVariables): Collector['tls'] {
  const read = <Value>(option: string, parse: (path: string) => Value): Value | undefined =>
    variables.parsed(variables.nameFor(signal, option), parse)
  return {
    ...read('CERTIFICATE', (path) => createTrustOptions(readPemFile(path))),
    cert: read('CLIENT_CERTIFICATE', readPemFile),
    key: read('CLIENT_KEY', readKeyFile),
  }
}

function readKeyFile(path: string): string {
  const pem = readPemFile(path)
  parsePrivateKey(pem)
  return pem
}
