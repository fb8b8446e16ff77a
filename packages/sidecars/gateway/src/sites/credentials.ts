/** The values by which a site is recognised under any name. */
import { hash } from 'node:crypto'
import { parseCertificates } from '@settee/wire/internal/secure'
import type { SiteConfig } from '../config/model.ts'
import { keyFingerprintOf } from '../link/trust.ts'
import { maxCredentials } from './protocol.ts'

const computed = new WeakMap<SiteConfig, readonly string[]>()

/** One for each authority. No two sites of a file share one, because the file would be refused. @format */
export function credentialsOf(site: SiteConfig): readonly string[] {
  let credentials = computed.get(site)
  if (credentials !== undefined) return credentials
  const keys = [...new Set(parseCertificates(site.ca).map(keyFingerprintOf))]
  const name = shortHash(site.certificateName)
  credentials = keys.slice(0, maxCredentials).map((key) => `${shortHash(key)}.${name}`)
  computed.set(site, credentials)
  return credentials
}

function shortHash(text: string): string {
  return hash('sha256', text, 'base64url').slice(0, 16)
}
