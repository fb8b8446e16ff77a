/** The responses for the parts of Dapr's and Layotto's APIs that Settee leaves out. */
import type { SetteeError } from '@settee/kit/internal'
import { runtimeError } from '../errors.ts'

const omissions: readonly (readonly [RegExp, string])[] = [
  [/actor/i, 'actors; keep the state in a state store, and protect it with a lock or an ETag'],
  [/subtle/i, 'subtlecrypto; use the API to encrypt and decrypt, or a library'],
  [/convers/i, 'conversations; call the model from the application'],
  [/query/i, 'queries of state; read by key, or use a database'],
  [/File|ObjectStorage/, 'files and object storage; use the SDK of the storage service'],
  [/Email|Sms|Phone/, "email, SMS and phone calls; use the provider's SDK"],
]

/** Returns the error for a feature that is left out, or undefined if `name` names none. */
export function findOmission(name: string): SetteeError | undefined {
  const [, omission] = omissions.find(([pattern]) => pattern.test(name)) ?? []
  if (omission === undefined) return undefined
  return runtimeError('SETTEE_RUNTIME_UNIMPLEMENTED', `Settee does not implement ${omission}`)
}

/** @param path of a gRPC method. */
export function unimplemented(path: string): SetteeError {
  const message = `Settee does not implement the method ${path.slice(0, 200)}; to call a method of another application, set the metadata dapr-app-id`
  return findOmission(path) ?? runtimeError('SETTEE_RUNTIME_UNIMPLEMENTED', message)
}
