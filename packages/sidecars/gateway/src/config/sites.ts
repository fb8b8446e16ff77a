/** Reads the section `sites` of a gateway's file. */
import type { Field, Files } from '@settee/mesh/internal/config-reader'
import { formatAddress } from '@settee/wire/internal'
import { keyFingerprintOf } from '../link/trust.ts'
import { maxFormerNames, maxSites } from '../sites/protocol.ts'
import { readCertificates, readRevoked } from './certificates.ts'
import type { Quota, SiteConfig } from './model.ts'
import { isReservedHeader } from './names.ts'
import { readList, readName } from './values.ts'

const maxRate = 10_000_000
const keys = [
  'id',
  'formerNames',
  'ca',
  'certificateName',
  'revoked',
  'dial',
  'baggage',
  'headers',
  'quota',
] as const

export function readSites(
  section: Field,
  files: Files,
  own: { readonly site: string; readonly isListening: boolean },
): SiteConfig[] {
  const entries = section.entries()
  if (entries.length > maxSites) section.refuse(`has more than ${maxSites} sites`)
  /** The sites by the key of an authority and the certificate name. */
  const identities = new Map<string, string>()
  const ids = new Set<string>()
  return entries.map((field) => {
    const name = readName(field, 'site', field.key)
    if (name === own.site) field.refuse('is the name of this site; list only the other sites')
    const fields = field.keys(keys)
    const id = fields.id.optional((one) => readName(one, 'site'))
    if (id !== undefined && ids.has(id)) fields.id.refuse('is also the id of another site')
    if (id !== undefined) ids.add(id)
    const formerNames = readList(fields.formerNames, (one) => readName(one, 'site'))
    if (formerNames.length > maxFormerNames)
      fields.formerNames.refuse(`has more than ${maxFormerNames} names`)
    const { text: ca, certificates } = readCertificates(fields.ca, files)
    if (!certificates.some((one) => one.ca))
      fields.ca.refuse("holds no authority; use the certificate that has issued that site's")
    const certificateName = fields.certificateName.nonEmptyText()
    for (const authority of certificates) {
      const identity = `${keyFingerprintOf(authority)} ${certificateName}`
      const other = identities.get(identity) ?? name
      if (other !== name) {
        fields.certificateName.refuse(
          `and the authority are the same as for site "${other}", so each could pose as the other; give them different certificate names`,
        )
      }
      identities.set(identity, name)
    }
    const dial = readList(fields.dial, (item) => {
      const { host, port } = item.address(1)
      return formatAddress(host, port)
    })
    if (dial.length === 0 && !own.isListening)
      field.refuse('has no way to connect; add dial to it, or set listen so that it can dial')
    return {
      name,
      id,
      formerNames,
      ca,
      certificateName,
      revoked: fields.revoked.list().map((item) => readRevoked(item, files)),
      dial,
      baggage: readList(fields.baggage, readHeader),
      headers: readList(fields.headers, readHeader),
      quota: readQuota(fields.quota),
    }
  })
}

function readHeader(field: Field): string {
  const name = readName(field, 'header')
  if (!isReservedHeader(name)) return name
  return field.refuse(`cannot be "${name}", which Settee or a protocol interprets; remove it`)
}

function readQuota(field: Field): Quota {
  const { callsPerSecond, concurrentCalls, messagesPerSecond, maxRequestSize } = field.keys([
    'callsPerSecond',
    'concurrentCalls',
    'messagesPerSecond',
    'maxRequestSize',
  ])
  return {
    callsPerSecond: callsPerSecond.integer(1, maxRate, 10_000),
    concurrentCalls: concurrentCalls.integer(1, 1_000_000, 1000),
    messagesPerSecond: messagesPerSecond.integer(1, maxRate, 10_000),
    maxRequestBytes: maxRequestSize.sizeBytes(1024, 16 * 2 ** 20, 4 * 2 ** 20),
  }
}
