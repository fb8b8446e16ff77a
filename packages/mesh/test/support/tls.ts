/** Certificates of one authority, and a log that a test can search. */
import type { Logger } from '@settee/kit'
import { createCertificate, type CertificateOptions } from '@settee/wire/secure'

export function createAuthority(name: string) {
  const issuer = createCertificate(name, { isAuthority: true })
  function issue(subject: string, options: CertificateOptions = {}) {
    const { cert, key } = createCertificate(subject, { issuer, hosts: ['member'], ...options })
    return { cert, key, ca: issuer.cert }
  }
  return { ca: issuer.cert, issue }
}

export function recordLog(): { log: Logger; lines: string[] } {
  const lines: string[] = []
  const add = (line: unknown): void => void lines.push(String(line))
  const log: Logger = { debug() {}, info: add, warn: add, error: add, component: () => log }
  return { log, lines }
}
