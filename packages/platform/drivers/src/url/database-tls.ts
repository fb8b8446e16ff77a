/** The TLS options in a database's URL, with the names and meanings of libpq and of MySQL's clients. */
import tls, { checkServerIdentity, type ConnectionOptions } from 'node:tls'
import { messageOf } from '@settee/kit/internal'
import { createTrustOptions, parsePrivateKey, readPemFile } from '@settee/kit/internal/pem'

const fileOptions = { sslrootcert: 'ca', sslcert: 'cert', sslkey: 'key', sslcrl: 'crl' }
const textOptions = { sslpassword: 'passphrase', ssl_min_protocol_version: 'minVersion' }
const libpqNames = ['sslmode', ...Object.keys(fileOptions), ...Object.keys(textOptions)]
const modes = ['verify-full', 'verify-ca', 'require', 'disable']

const mysqlNames = {
  'ssl-mode': 'sslmode',
  sslMode: 'sslmode',
  'ssl-ca': 'sslrootcert',
  'ssl-cert': 'sslcert',
  'ssl-key': 'sslkey',
  'ssl-crl': 'sslcrl',
}
const mysqlModes = new Map([
  ['VERIFY_IDENTITY', 'verify-full'],
  ['VERIFY_CA', 'verify-ca'],
  ['REQUIRED', 'require'],
  ['DISABLED', 'disable'],
])

export function isTlsOption(name: string): boolean {
  return /ssl|tls/i.test(name)
}

/**
 * Renames the TLS options to libpq's names, and refuses unsupported TLS options: a driver ignores
 * an option that it does not know, and would then send everything in plaintext.
 * @param subject names the URL in a message, such as `--journal`.
 */
export function normalizeTls(
  { searchParams: options }: URL,
  kind: 'postgres' | 'mysql',
  subject: string,
  badOption: (message: string) => Error,
): void {
  const badTlsOption = (reason: string): Error =>
    badOption(
      `TLS in ${subject} is ?sslmode=${modes.join('|')}, with sslrootcert=FILE or ` +
        `sslrootcert=system, sslcert, sslkey, sslpassword and sslcrl: ${reason}`,
    )
  if (kind === 'mysql') renameMysqlOptions(options, badTlsOption)
  const usesSystemRoots = options.get('sslrootcert') === 'system'
  if (usesSystemRoots && !options.has('sslmode')) options.set('sslmode', 'verify-full')
  const names = [...options.keys()].filter(isTlsOption)
  const supportedNames = kind === 'postgres' ? [...libpqNames, 'sslnegotiation'] : libpqNames
  const unsupportedName = names.find((name) => !supportedNames.includes(name))
  const mode = options.get('sslmode') ?? ''
  if (unsupportedName !== undefined) throw badTlsOption(`${unsupportedName} is not supported`)
  if (options.get('gssencmode') === 'require')
    throw badTlsOption('gssencmode=require is not supported')
  if (names.length > 0 && !modes.includes(mode)) {
    throw badTlsOption('sslmode is missing, or is not one of these modes')
  }
  // A public authority issues certificates to anyone, so only the host name proves the server's
  // identity.
  if (usesSystemRoots && mode !== 'verify-full')
    throw badTlsOption('sslrootcert=system needs verify-full')
  if (mode === 'verify-ca' && !options.has('sslrootcert')) {
    throw badTlsOption('verify-ca needs sslrootcert')
  }
}

function renameMysqlOptions(
  options: URLSearchParams,
  badTlsOption: (reason: string) => Error,
): void {
  for (const [name, libpqName] of Object.entries(mysqlNames)) {
    const value = options.get(name)
    if (value === null) continue
    if (options.has(libpqName)) throw badTlsOption(`${name} and ${libpqName} are the same option`)
    options.delete(name)
    options.set(libpqName, value)
  }
  const mode = mysqlModes.get(options.get('sslmode')?.toUpperCase() ?? '')
  if (mode !== undefined) options.set('sslmode', mode)
}

/** Reads the files each time, because they may have been renewed. */
export function readTlsOptions(
  { searchParams }: URL,
  host: string,
): ConnectionOptions | false | undefined {
  const mode = searchParams.get('sslmode')
  if (mode === null) return undefined
  if (mode === 'disable') return false
  const tlsEntries = Object.entries({ ...fileOptions, ...textOptions }).flatMap(
    ([name, option]) => {
      const value = searchParams.get(name)
      return value === null
        ? []
        : [[option, name in fileOptions ? readPem(name, value) : value] as const]
    },
  )
  const options: ConnectionOptions = Object.fromEntries(tlsEntries)
  if (typeof options.key === 'string' && options.passphrase === undefined)
    parsePrivateKey(options.key)
  return {
    ...options,
    ...(typeof options.ca === 'string' && createTrustOptions(options.ca)),
    rejectUnauthorized: mode !== 'require' || searchParams.has('sslrootcert'),
    checkServerIdentity: (_name, certificate) =>
      mode === 'verify-full' ? checkServerIdentity(host, certificate) : undefined,
  }
}

function readPem(name: string, path: string): string | string[] {
  if (name === 'sslrootcert' && path === 'system') {
    // A slim container image has no system CA certificates, so Node's bundled CA certificates are
    // added.
    return [...tls.getCACertificates('default'), ...tls.getCACertificates('system')]
  }
  try {
    return readPemFile(path)
  } catch (cause) {
    throw new Error(`the file of ${name} cannot be read: ${messageOf(cause)}`, { cause })
  }
}

export function withoutTls(url: URL): string {
  const plainUrl = new URL(url)
  for (const name of libpqNames) plainUrl.searchParams.delete(name)
  return plainUrl.href
}
