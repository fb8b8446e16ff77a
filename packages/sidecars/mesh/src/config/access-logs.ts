/** Reads the access logs of a configuration or of one listener. */
import { callerProofHeader, isFields } from '@settee/kit/internal'
import { quote } from '../core/failure.ts'
import { advise, type Field } from './field.ts'
import type { Files } from './files.ts'
import { accessLogFieldNames, defaultLogBufferBytes } from './model.ts'
import type { AccessLogConfig, AccessLogField, AccessLogFormat } from './model.ts'

const defaultText =
  '{time} {listener} {client} {protocol} {host} {service} {method} {path} {status} {grpcStatus} ' +
  '{outcome} {error} {durationMs} {bytesReceived} {bytesSent} {route} {endpoint} {traceId}'
/** A query may contain a secret, and a reason may quote the request. */
const defaultJsonNames = accessLogFieldNames.filter((one) => one !== 'query' && one !== 'reason')
const secretHeaders = ['authorization', 'proxy-authorization', 'cookie', 'set-cookie', 'x-api-key']
/** With these limits, a line whose values are shortened fits into one atomic write to a pipe. */
const maxFormatBytes = 2000
const maxFieldCount = 60

export function isSecretHeader(name: string): boolean {
  return [...secretHeaders, callerProofHeader].includes(name.toLowerCase())
}

/** `false` gives no log. The short form of a log is only its destination. */
export function readAccessLogs(field: Field, files: Files): AccessLogConfig[] {
  if (field.value === false) return []
  const logs: AccessLogConfig[] = []
  for (const one of field.list()) {
    const log = readAccessLog(one, files)
    if (logs.some(({ to }) => to === log.to)) one.refuse(`repeats the destination ${log.to}`)
    logs.push(log)
  }
  return logs
}

function readAccessLog(field: Field, files: Files): AccessLogConfig {
  if (!isFields(field.value)) {
    const format = readText(field, defaultText, false)
    return { to: readLogDestination(field, files), format, maxBufferBytes: defaultLogBufferBytes }
  }
  const keys = field.keys(['to', 'format', 'fields', 'allowSecrets', 'maxBufferBytes'])
  const allowsSecrets = keys.allowSecrets.boolean(false)
  const written = keys.format.nonEmptyText(keys.fields.isSet ? 'json' : 'text')
  if (written !== 'json') keys.fields.refuseIfSet('the format is not json')
  const format =
    written === 'json'
      ? readJson(keys.fields, allowsSecrets)
      : readText(keys.format, written === 'text' ? defaultText : written, allowsSecrets)
  checkFormatSize(field, format)
  return {
    to: keys.to.isSet ? readLogDestination(keys.to, files) : 'stdout',
    format,
    maxBufferBytes: keys.maxBufferBytes.sizeBytes(2 ** 16, 2 ** 28, defaultLogBufferBytes),
  }
}

function readLogDestination(field: Field, files: Files): string {
  if (/^(true|false|on|off|yes|no|none|json|text)$/i.test(field.nonEmptyText()))
    field.expect('stdout, stderr, a path such as ./access.log, or a mapping with "to"')
  const stream = /^(?:\/dev\/)?(stdout|stderr)$/.exec(field.text())?.[1]
  return stream ?? files.logFile?.(field) ?? field.refuse('must be stdout or stderr')
}

export function checkFormatSize(field: Field, format: AccessLogFormat): void {
  const texts = format.kind === 'json' ? format.entries.map(([key]) => key) : format.texts
  if (texts.length > maxFieldCount) field.refuse(`has more than ${maxFieldCount} fields`)
  if (Buffer.byteLength(texts.join('')) > maxFormatBytes)
    field.refuse(`has more than ${maxFormatBytes} bytes of fixed text`)
  if (texts.some((text) => /[^\P{Cc}\t]/u.test(text)))
    field.refuse('must not contain a line break or another control character')
}

function readText(field: Field, template: string, allowsSecrets: boolean): AccessLogFormat {
  const texts = ['']
  const fields: AccessLogField[] = []
  // A block of YAML ends with a line break.
  for (const [token, name] of template.trimEnd().matchAll(/\{\{|\}\}|\{([^{}]*)\}|[^]/g)) {
    if (name !== undefined) {
      fields.push(readField(field, name, allowsSecrets))
      texts.push('')
    } else if (token === '{' || token === '}')
      field.refuse(`has a lone "${token}"; write {NAME} for a field, and "{{" or "}}" for a brace`)
    else texts[texts.length - 1] += token[0]!
  }
  if (fields.length === 0) field.expect('text, json, or a line with fields such as {status}')
  return { kind: 'text', texts, fields }
}

/** Takes a list of fields, or a mapping from the keys of the line to fields. */
function readJson(field: Field, allowsSecrets: boolean): AccessLogFormat {
  if (!field.isSet)
    return { kind: 'json', entries: defaultJsonNames.map((name) => [name, { name }]) }
  const isMapping = isFields(field.value)
  const entries = new Map<string, AccessLogField>()
  for (const one of isMapping ? field.entries() : field.list()) {
    const key = isMapping ? one.key : one.text()
    if (entries.has(key)) one.refuse(`repeats ${quote(key)}`)
    entries.set(key, readField(one, one.text(), allowsSecrets))
  }
  if (entries.size === 0) field.refuse('must name at least one field')
  return { kind: 'json', entries: [...entries] }
}

function readField(field: Field, written: string, allowsSecrets: boolean): AccessLogField {
  const name = accessLogFieldNames.find((one) => one === written)
  if (name !== undefined) return { name }
  const [, kind, header] = /^(header|responseHeader)\.([\w!#$%&'*+.^`|~-]+)$/.exec(written) ?? []
  if (header === undefined) {
    const choices = [...accessLogFieldNames, 'header.NAME', 'responseHeader.NAME']
    field.refuse(`has the unknown field ${quote(written)}; ${advise(written, choices)}`)
  }
  if (isSecretHeader(header) && !allowsSecrets)
    field.refuse(`would log the secret in the header "${header}"; to do so, set allowSecrets: true`)
  return { name: kind as 'header' | 'responseHeader', header }
}
