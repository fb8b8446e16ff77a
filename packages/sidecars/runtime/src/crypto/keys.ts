/** Reads the keys of a component: the files of a folder, or the members of a JWK set. */
import {
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  type KeyObject,
  type webcrypto,
} from 'node:crypto'
import { realpathSync, statSync } from 'node:fs'
import { extname, join, sep } from 'node:path'
import { isSetteeError, parseExactJson, readBytesFile, readTextFile } from '@settee/kit/internal'
import { decodePem, parsePrivateKey } from '@settee/kit/internal/pem'
import { describeComponent } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import { cryptoFailure } from './failure.ts'

export interface Key {
  /** Names the key in messages. */
  readonly label: string
  readonly value: KeyObject
  /** The restrictions of a JWK. */
  readonly algorithm?: unknown
  readonly use?: unknown
  readonly operations?: unknown
}

/** It reads the key at each call, so keys can be added without a restart. */
export type FindKey = (name: string) => Key

type JsonWebKey = webcrypto.JsonWebKey & { readonly kid?: string }

const maxKeyFileBytes = 2 ** 20
const aesKeyLengths = [16, 24, 32]

/** @throws SETTEE_RUNTIME_CRYPTO_FAILED. */
export function readKey(component: Component, name: string): Key {
  const label = `the key ${JSON.stringify(name.slice(0, 200))} of ${describeComponent(component)}`
  try {
    const read = component.type === 'dapr.jwks' ? readFromSet : readFromFolder
    return { ...read(component, name, label), label }
  } catch (error) {
    if (isSetteeError(error)) throw cryptoFailure(error.message)
    // A parser's message could quote the key.
    const { syscall, code } = error as NodeJS.ErrnoException
    if (syscall === undefined) throw cryptoFailure(`${label} is not a valid, unencrypted key`)
    throw cryptoFailure(code === 'ENOENT' ? `${label} does not exist` : `${label}: ${code}`)
  }
}

function readFromFolder({ metadata }: Component, name: string, label: string): Omit<Key, 'label'> {
  const folder = metadata.get('path')
  if (!folder) throw cryptoFailure(`${label} has no folder; set the metadata "path"`)
  const outside = (): Error => cryptoFailure(`${label} must be a file inside the key folder`)
  if (name.includes('..') || name.includes('\0')) throw outside()
  const path = realpathSync(join(folder, name))
  if (!path.startsWith(join(realpathSync(folder), sep))) throw outside()
  const stats = statSync(path)
  if (!stats.isFile()) throw outside()
  if (stats.size > maxKeyFileBytes)
    throw cryptoFailure(`${label} has more than ${maxKeyFileBytes} bytes`)
  const bytes = readBytesFile(path)
  const text = bytes.toString('latin1')
  const extension = extname(name).toLowerCase()
  if (extension === '.pem' || text.startsWith('-----')) return parsePem(decodePem(bytes, label))
  if (extension === '.json' || (text.startsWith('{') && !aesKeyLengths.includes(bytes.length)))
    return parseJwk(parseKeyJson(readTextFile(path)) as JsonWebKey)
  const digits = text.replaceAll(/[\r\n]/g, '')
  const isBase64 = /^(?:[A-Za-z\d+/]+|[\w-]+)=*$/.test(digits)
  return { value: createSecretKey(isBase64 ? Buffer.from(digits, 'base64') : bytes) }
}

function readFromSet({ metadata }: Component, name: string, label: string): Omit<Key, 'label'> {
  const source = metadata.get('jwks')?.trim()
  if (!source || /^https?:\/\//i.test(source))
    throw cryptoFailure(`${label} needs the metadata "jwks" with JSON or a file, and not a URL`)
  const inline = [source, Buffer.from(source, 'base64').toString()].find((text) =>
    /^\s*\{\s*"/.test(text),
  )
  const { keys } = parseKeyJson(inline ?? readTextFile(source)) as { keys: JsonWebKey[] }
  const jwk = keys.find((one) => one.kid === name)
  if (jwk === undefined) throw cryptoFailure(`${label} does not exist`)
  return parseJwk(jwk)
}

/** Drops the parser's message, which could quote the key. */
function parseKeyJson(text: string): unknown {
  try {
    return parseExactJson(text, 'the key')
  } catch {
    throw new SyntaxError('the key is not valid JSON')
  }
}

function parsePem(pem: string): Omit<Key, 'label'> {
  return { value: pem.includes('PRIVATE KEY-----') ? parsePrivateKey(pem) : createPublicKey(pem) }
}

function parseJwk(jwk: JsonWebKey): Omit<Key, 'label'> {
  const createPair = jwk.d === undefined ? createPublicKey : createPrivateKey
  const value =
    jwk.kty === 'oct'
      ? createSecretKey(jwk.k!, 'base64url')
      : createPair({ key: jwk, format: 'jwk' })
  return { value, algorithm: jwk.alg, use: jwk.use, operations: jwk.key_ops }
}
