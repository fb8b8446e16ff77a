/** Maps the names of Java exceptions to JavaScript errors. */
import { causesOf } from '@settee/kit/internal'

export type Matcher = (error: unknown) => boolean

/**
 * Marks an error as coming from the definition and not from a service. Saga logs store this prefix
 * and earlier releases compare it, so it must not change.
 */
export const definitionErrorPrefix = 'the definition does not fit: '

/** An error in the definition that appears at run time. Only a calling machine can catch it. */
export class EngineExecutionException extends Error {
  constructor(message: string) {
    super(definitionErrorPrefix + message)
  }
}

/** Whether the error or one of its causes has one of these codes or names. */
export function hasCode(error: unknown, ...codes: string[]): boolean {
  return causesOf(error).some((one) => namesOf(one).some((name) => codes.includes(name)))
}

const unreachableCodes = ['ECONNREFUSED', 'SETTEE_RPC_UNREACHABLE', 'SETTEE_RPC_NO_PROVIDER']
// prettier-ignore
const timeoutCodes = [
  'ETIMEDOUT', 'TimeoutError', 'UND_ERR_CONNECT_TIMEOUT', 'UND_ERR_HEADERS_TIMEOUT', 'UND_ERR_BODY_TIMEOUT',
  'SETTEE_RPC_TIMEOUT', 'SETTEE_SAGA_TIMEOUT',
]
const connectionLostCodes = ['ECONNRESET', 'EPIPE', 'UND_ERR_SOCKET', 'SETTEE_RPC_CONNECTION_LOST']
const codesByName = new Map([
  ['java.net.ConnectException', unreachableCodes],
  ['java.net.SocketTimeoutException', timeoutCodes],
  ['java.util.concurrent.TimeoutException', timeoutCodes],
  ['java.net.SocketException', [...unreachableCodes, ...connectionLostCodes]],
  ['java.io.IOException', [...unreachableCodes, ...connectionLostCodes, ...timeoutCodes]],
])

/** The exceptions that a Retry without Exceptions matches. */
export const networkExceptions = ['java.net.ConnectException', 'java.net.SocketTimeoutException']

/**
 * `com.bank.NoFundsException` matches an error whose name, class or code is that full name,
 * `NoFundsException` or `NoFundsError`.
 */
export function matcherOf(
  names: readonly string[],
  customMatchers: Readonly<Record<string, Matcher>>,
): Matcher {
  return (error) =>
    names.some((name) => {
      if (Object.hasOwn(customMatchers, name)) return customMatchers[name]!(error)
      if (matchesEveryError(name)) return true
      const simpleName = name.replace(/^.*[.$]/, '')
      const spellings = [name, simpleName, simpleName.replace(/\BException$/, 'Error')]
      return (
        namesOf(error).some((one) => spellings.includes(one)) ||
        hasCode(error, ...(codesByName.get(name) ?? []))
      )
    })
}

export function matchesEveryError(name: string): boolean {
  return /^java\.lang\.(Throwable|Exception|RuntimeException)$/.test(name)
}

function namesOf(error: unknown): string[] {
  const { name, code } = Object(error) as { name?: unknown; code?: unknown }
  const names = [name, code]
  for (let one = error; one instanceof Object; one = Object.getPrototypeOf(one))
    names.push(one.constructor.name)
  return names.filter((one) => typeof one === 'string')
}
