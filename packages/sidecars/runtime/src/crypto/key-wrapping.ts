/** Encrypts the random key of one file with a key of the user. */
import { createCipheriv, createDecipheriv, privateDecrypt, publicEncrypt } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import { cryptoFailure } from './failure.ts'
import type { Key } from './keys.ts'

interface Wrapping {
  /** The number in the manifest. @format */
  readonly id: number
  readonly name: string
  readonly alias: string
  readonly neededKey: string
  accepts(key: KeyObject): boolean
  wrap(key: KeyObject, fileKey: Buffer): Buffer
  unwrap(key: KeyObject, wrapped: Buffer): Buffer
}

/** The default initial value of RFC 3394. */
const initialValue = Buffer.alloc(8, 0xa6)
const minRsaBits = 1024

/** The format also numbers three AES-CBC algorithms, but stores no initial value for them. */
const wrappings: readonly Wrapping[] = [
  {
    id: 1,
    name: 'A256KW',
    alias: 'AES',
    neededKey: 'a symmetric key of 32 bytes',
    accepts: (key) => key.symmetricKeySize === 32,
    wrap(key, fileKey) {
      const cipher = createCipheriv('id-aes256-wrap', key, initialValue)
      return Buffer.concat([cipher.update(fileKey), cipher.final()])
    },
    unwrap(key, wrapped) {
      const decipher = createDecipheriv('id-aes256-wrap', key, initialValue)
      return Buffer.concat([decipher.update(wrapped), decipher.final()])
    },
  },
  {
    id: 5,
    name: 'RSA-OAEP-256',
    alias: 'RSA',
    neededKey: `an RSA key of at least ${minRsaBits} bits`,
    accepts: (key) =>
      key.asymmetricKeyType === 'rsa' && key.asymmetricKeyDetails!.modulusLength! >= minRsaBits,
    wrap: (key, fileKey) => publicEncrypt({ key, oaepHash: 'sha256' }, fileKey),
    unwrap: (key, wrapped) => privateDecrypt({ key, oaepHash: 'sha256' }, wrapped),
  },
]

/** @throws SETTEE_RUNTIME_CRYPTO_FAILED. */
export function wrapKey(
  algorithm: string,
  key: Key,
  fileKey: Buffer,
): { id: number; wrapped: Buffer } {
  const wrapping = findWrapping(algorithm.toUpperCase())
  checkKey(key, wrapping, 'wrapKey')
  return { id: wrapping.id, wrapped: wrapping.wrap(key.value, fileKey) }
}

/**
 * Returns undefined if another key has wrapped it, or if it was altered.
 * @throws SETTEE_RUNTIME_CRYPTO_FAILED.
 */
export function unwrapKey(id: number, key: Key, wrapped: Buffer): Buffer | undefined {
  const wrapping = findWrapping(id)
  checkKey(key, wrapping, 'unwrapKey')
  if (key.value.type === 'public')
    throw cryptoFailure(`${key.label} is a public key; name the private key to decrypt`)
  try {
    return wrapping.unwrap(key.value, wrapped)
  } catch {
    return undefined
  }
}

function findWrapping(wanted: string | number): Wrapping {
  const wrapping = wrappings.find(({ id, name, alias }) => [id, name, alias].includes(wanted))
  if (wrapping !== undefined) return wrapping
  throw cryptoFailure(
    `the key wrapping algorithm "${String(wanted).slice(0, 100)}" is not supported; use A256KW or RSA-OAEP-256`,
  )
}

function checkKey(key: Key, wrapping: Wrapping, operation: string): void {
  const { label, value, algorithm = wrapping.name, use = 'enc', operations = [] } = key
  if (!wrapping.accepts(value))
    throw cryptoFailure(`${wrapping.name} needs ${wrapping.neededKey}, but ${label} is none`)
  const allowsOperation =
    Array.isArray(operations) && (operations.length === 0 || operations.includes(operation))
  if (algorithm === wrapping.name && use === 'enc' && allowsOperation) return
  throw cryptoFailure(
    `the alg, use or key_ops of ${label} do not allow ${operation} with ${wrapping.name}`,
  )
}
