import { isSetteeError, SetteeError } from '@settee/kit'

/**
 * The error of a part that cannot listen, for who configures the process: it names the flag where
 * the part names its option.
 */
export function nameFlags(error: unknown): unknown {
  if (!isSetteeError(error, 'SETTEE_WIRE_LISTEN_FAILED')) return error
  const { code, retryable, details } = error
  const door = String(details['listener'])
  const fix = `--tls.cert, --tls.key and --tls.ca, or with --allow-plaintext ${door}=NETWORK`
  const message = error.message
    .replace('`allowRemote`', fix)
    .replace(/`(host|port)`/, `--${door.replace(/-grpc$/, '')}.$1`)
  return new SetteeError(code, retryable, message, { cause: error, details })
}
