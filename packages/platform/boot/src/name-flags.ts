/** Rewrites the error of a listener that cannot bind, so that it names what an operator can change. */
import { isSetteeError, SetteeError } from '@settee/kit/internal'

/** Where a listener's address is set, such as `--tx.port`. */
export interface AddressSettings {
  readonly host: string
  readonly port: string
  /** What permits an address beyond loopback. Default: the flags for TLS and plain text. */
  readonly allowRemote?: string
}

/** Replaces the names of API options. Any other error is returned as it is. */
export function nameAddressSettings(error: unknown, names: AddressSettings): unknown {
  if (!isSetteeError(error, 'SETTEE_WIRE_LISTEN_FAILED')) return error
  const { code, retryable, details } = error
  const fix = `--tls.cert, --tls.key and --tls.ca, or with --allow-plaintext ${String(details['listener'])}=NETWORK`
  const message = error.message
    .replace('`allowRemote`', names.allowRemote ?? fix)
    .replace(/`(host|port)`/, (_, option: 'host' | 'port') => names[option])
  return new SetteeError(code, retryable, message, { cause: error, details })
}

/**
 * Names only flags that the process has: those of the module with the listener's name, or else the
 * pair of settings that has the listener's address.
 * @param values all settings of the process, by full key.
 */
export function rewriteWithFlagNames(
  error: unknown,
  values: Readonly<Record<string, unknown>>,
): unknown {
  if (!isSetteeError(error, 'SETTEE_WIRE_LISTEN_FAILED')) return error
  const { listener, host, port } = error.details
  const ownKey = `${String(listener).replace(/-grpc$/, '')}.port`
  const hostKeyOf = (key: string): string => key.replace(/port$/, 'host')
  const hasAddress = (key: string): boolean =>
    /[.-]port$/.test(key) && values[key] === port && (values[hostKeyOf(key)] ?? host) === host
  const key = ownKey in values ? ownKey : Object.keys(values).find(hasAddress)
  const nameOf = (one: string | undefined): string =>
    one !== undefined && one in values ? `--${one}` : 'the setting of that listener'
  return nameAddressSettings(error, { host: nameOf(key && hostKeyOf(key)), port: nameOf(key) })
}
