/** The error of an encryption or decryption. */
import type { SetteeError } from '@settee/kit/internal'
import { runtimeError } from '../errors.ts'

/** The message must contain neither a key nor plaintext. */
export function cryptoFailure(message: string): SetteeError {
  return runtimeError('SETTEE_RUNTIME_CRYPTO_FAILED', message)
}
