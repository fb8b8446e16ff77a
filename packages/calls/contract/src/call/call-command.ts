/** `settee rpc call`. */
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import { inspect } from 'node:util'
import { createProver } from '@settee/access/internal'
import { openAdmission } from '@settee/boot/internal'
import { cliError, print, printError, usageError, write } from '@settee/boot/internal/cli'
import { readToken } from '@settee/boot/internal/token-files'
import { JavaException } from '@settee/hessian/internal'
import {
  Secret,
  readVariable,
  isSetteeError,
  maxXidLength,
  messageOf,
  parseExactJson,
} from '@settee/kit/internal'
import { decodeText, runWithContext, systemClock } from '@settee/kit/internal'
import type { AnyMethod } from '@settee/kit/internal'
import { createRpcClient, type CallOptions } from '@settee/rpc/internal'
import { splitList } from '../options.ts'
import { findMethod, type CallFlags, type FoundMethod } from './find-method.ts'
import { requestFromJson, resultToJson } from './method-json.ts'

const addressPattern = /^((bolt|dubbo|tri|grpc):\/\/)?(\[[^\]]+\]|[^:/\s]+):\d+([/?].*)?$/
/** Besides these, SOFARPC's Triple reports an unknown signature with gRPC's status UNKNOWN. */
const wrongTypesCode = /^SETTEE_RPC_(UNKNOWN_METHOD|REFUSED|BAD_ARGUMENT|BAD_RESULT)$/
const connectWaitMs = 3000
const maxStackFrames = 5
const maxCauses = 5
const oneLine = { depth: 6, compact: true, breakLength: Infinity } as const

export async function runCall(words: readonly string[], flags: CallFlags): Promise<void> {
  const [address = '', service = '', methodName, text, ...surplus] = words
  if (methodName === undefined || surplus.length > 0) {
    throw usageError("usage: settee rpc call ADDRESS SERVICE METHOD ['JSON']")
  }
  if (!addressPattern.test(address)) {
    const form = 'HOST:PORT, optionally after bolt://, dubbo://, tri:// or grpc://'
    throw usageError(`the address ${JSON.stringify(address)} must be ${form}`)
  }
  if (flags.xid.length > maxXidLength) throw usageError(`--xid exceeds ${maxXidLength} characters`)
  const json = text === '-' ? decodeText(await buffer(process.stdin), 'the input') : text
  const found = await findMethod({ address, service, methodName, json }, flags)
  const { method } = found
  const input: StreamInput = { error: undefined }
  const streamsRequest = method.streams === 'request' || method.streams === 'both'
  const request = streamsRequest ? readRequests(method, json, input) : readRequest(method, json)
  const options = { timeoutMs: flags.timeout, attachments: readAttachments(flags.attachments) }
  const { 'tls.cert': cert, 'tls.key': key, 'tls.ca': ca, 'tls.name': name } = flags
  const tls = { 'tls.cert': cert, 'tls.key': key, 'tls.ca': ca, 'tls.name': name }
  // The URL is never called. Its scheme turns on TLS with the system's certificate authorities.
  const { admission } = await openAdmission({ ...tls, url: flags.tls ? 'https:' : '' }, systemClock)
  const token = readToken({
    token: new Secret(readVariable('SETTEE_TOKEN') ?? ''),
    'token-file': readVariable('SETTEE_TOKEN_FILE') ?? '',
  })
  const access = { proofFor: createProver(token.reveal()) }
  const settings = { admission, access, connectWaitMs, maxAttempts: 1 }
  const rpc = createRpcClient({ application: 'settee-cli', ...settings })
  try {
    const client = rpc.client(found.contract, { addresses: [address] })
    const call = client[found.key] as (request: unknown, options: CallOptions) => unknown
    const context = flags.xid === '' ? {} : { xid: flags.xid }
    await runWithContext(context, () => printResults(method, call(request, options)))
  } catch (error) {
    throw input.error ?? explainFailure(error, found)
  } finally {
    rpc.close()
    if (streamsRequest && json === undefined) process.stdin.destroy()
  }
}

/** The error of a request stream, which the call reports only as a cancellation. */
interface StreamInput {
  error: unknown
}

function readRequest(method: AnyMethod, json: string | undefined, place = ''): unknown {
  try {
    // Node replaces the bytes of an argument or a line that are not UTF-8.
    if (json?.includes('\ufffd'))
      throw usageError(String.raw`the JSON is not UTF-8; write U+FFFD as \ufffd`)
    return requestFromJson(method, json)
  } catch (error) {
    throw isSetteeError(error) ? usageError(place + error.message) : error
  }
}

/** Sends each line when it arrives, so that a user can answer the responses. */
async function* readRequests(
  method: AnyMethod,
  json: string | undefined,
  input: StreamInput,
): AsyncGenerator {
  let lineNumber = 0
  try {
    for await (const line of json?.split('\n') ?? createInterface({ input: process.stdin })) {
      lineNumber++
      if (line.trim() === '') continue
      yield readRequest(method, line.replace(/^\ufeff/, ''), `line ${lineNumber}: `)
    }
  } catch (error) {
    throw (input.error = error)
  }
}

function readAttachments(text: string): Record<string, string> {
  if (text.trimStart().startsWith('{')) {
    return parseExactJson(text, '--attachments') as Record<string, string>
  }
  const pairs = splitList(text).map((pair) => /^([^=]+)=(.*)$/s.exec(pair)?.slice(1))
  if (!pairs.includes(undefined)) return Object.fromEntries(pairs as string[][])
  throw usageError('--attachments must be name=value,name=value or a JSON object')
}

async function printResults(method: AnyMethod, outcome: unknown): Promise<void> {
  if (method.streams !== 'response' && method.streams !== 'both') {
    const text = formatResult(method, await outcome)
    return text === undefined ? undefined : print(indentJson(text))
  }
  for await (const result of outcome as AsyncIterable<unknown>) {
    // Leaving the loop cancels the call when the reader has gone, as with `| head`.
    if (!(await write(`${formatResult(method, result) ?? 'null'}\n`))) return
  }
}

/** The call has succeeded, so a result that JSON cannot express must not look like a failure. */
function formatResult(method: AnyMethod, result: unknown): string | undefined {
  try {
    return resultToJson(method, result)
  } catch (error) {
    printError(`the call succeeded, but its result is printed as a string: ${messageOf(error)}`)
    return JSON.stringify(inspect(result, { depth: 6, breakLength: Infinity }))
  }
}

/** Every number keeps its digits. */
function indentJson(text: string): string {
  const keepDigits = (_key: string, value: unknown, context?: { source?: string }): unknown =>
    typeof value === 'number' ? (JSON as RawJson).rawJSON(context!.source!) : value
  return JSON.stringify(JSON.parse(text, keepDigits), undefined, 2)
}

type RawJson = JSON & { rawJSON(text: string): unknown }

/** A provider's error code must not choose the exit code, so it becomes a part of the message. */
function explainFailure(error: unknown, { advice }: FoundMethod): unknown {
  if (!isSetteeError(error) || error.code === 'SETTEE_RPC_BAD_OPTION') return error
  if (error instanceof JavaException) {
    return cliError('SETTEE_CLI_REFUSED', `the method threw ${describeException(error, 0)}`)
  }
  const isOwnCode = /^SETTEE_G?RPC_/.test(error.code)
  const hasDetails = !isOwnCode && Object.keys(error.details).length > 0
  const status = error.code === 'SETTEE_GRPC_FAILED' ? error.details['status'] : undefined
  const lines = [
    `${error.code}: ${error.message}${typeof status === 'string' ? ` (status ${status})` : ''}`,
    hasDetails && inspect(error.details),
    (wrongTypesCode.test(error.code) || error.details['status'] === 'UNKNOWN') && advice,
  ]
  return cliError('SETTEE_CLI_REFUSED', lines.filter(Boolean).join('\n'))
}

function describeException(exception: JavaException, depth: number): string {
  const { className, javaMessage, fields, javaStack, cause } = exception
  const hasCause = cause instanceof JavaException && depth < maxCauses
  return [
    javaMessage === null ? className : `${className}: ${javaMessage}`,
    ...Object.entries(fields).map(([name, value]) => `${name} = ${inspect(value, oneLine)}`),
    ...javaStack.slice(0, maxStackFrames).map((frame) => `at ${frame}`),
    ...(hasCause ? [`caused by ${describeException(cause, depth + 1)}`] : []),
  ].join('\n')
}
