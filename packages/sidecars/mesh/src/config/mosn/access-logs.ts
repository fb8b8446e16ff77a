/** Translates the `access_logs` of a listener of MOSN. */
import { isSetteeError } from '@settee/kit/internal'
import { checkFormatSize, isSecretHeader } from '../access-logs.ts'
import type { Field } from '../field.ts'
import { defaultLogBufferBytes } from '../model.ts'
import type { AccessLogConfig, AccessLogField, AccessLogFormat } from '../model.ts'
import type { Translation } from './translation.ts'

type PlainField = Exclude<AccessLogField, { header: string }>['name']

/** By the name of MOSN's variable. */
const fieldNames = new Map<string, PlainField>([
  ['start_time', 'mosnTime'],
  ['trace_id', 'traceId'],
  ['request_received_duration', 'mosnForward'],
  ['response_received_duration', 'mosnResponse'],
  ['request_finished_duration', 'mosnDuration'],
  ['duration', 'mosnDuration'],
  ['bytes_sent', 'bytesSent'],
  ['bytes_received', 'bytesReceived'],
  ['protocol', 'mosnProtocol'],
  ['downstream_protocol', 'mosnProtocol'],
  ['response_code', 'mosnStatus'],
  ['response_flag', 'mosnFlag'],
  ['response_flags', 'mosnFlag'],
  ['downstream_local_address', 'localAddress'],
  ['downstream_remote_address', 'mosnClient'],
  ['upstream_host', 'endpoint'],
  ['upstream_cluster', 'upstream'],
  ['upstream_transport_failure_reason', 'error'],
  ['listener_name', 'listener'],
  ['x-mosn-method', 'method'],
  ['x-mosn-host', 'host'],
  ['x-mosn-path', 'path'],
  ['x-mosn-path-original', 'path'],
  ['x-mosn-querystring', 'query'],
  ['x-mosn-rpc-service', 'service'],
  ['x-mosn-rpc-method', 'method'],
  ...['Http1', 'Http2'].flatMap((protocol): [string, PlainField][] => [
    [`${protocol}_request_method`, 'method'],
    [`${protocol}_request_path`, 'path'],
    [`${protocol}_request_path_original`, 'path'],
    [`${protocol}_request_arg`, 'query'],
    [`${protocol}_request_uri`, 'mosnTarget'],
  ]),
])

/** The columns of a log without `log_format`. The empty one stands for a second space. */
const defaultColumns = [
  ['start_time', 'trace_id', '', 'connection_id', 'upstream_connection_id'],
  ['request_received_duration', 'response_received_duration', 'bytes_sent', 'bytes_received'],
  ['protocol', 'response_code', 'duration', 'response_flag', 'response_code'],
  ['upstream_local_address', 'downstream_local_address', 'downstream_remote_address'],
  ['upstream_host'],
].flat()

export function translateAccessLogs(
  listener: Field,
  name: string,
  mosn: Translation,
): AccessLogConfig[] | undefined {
  mosn.skip(listener, 'access_logs')
  const logs = listener.get('access_logs').list()
  const translated = logs.flatMap((log) => translateLog(log, name, mosn) ?? [])
  return translated.length === 0 ? undefined : translated
}

/** A log that cannot be translated never stops the sidecar. */
function translateLog(
  log: Field,
  listener: string,
  mosn: Translation,
): AccessLogConfig | undefined {
  try {
    return {
      to: translateDestination(log.get('log_path'), listener, mosn),
      format: translateFormat(log.get('log_format'), mosn),
      maxBufferBytes: defaultLogBufferBytes,
      isOptional: true,
    }
  } catch (error) {
    if (!isSetteeError(error)) throw error
    mosn.differ(`an access log is not written: ${error.message}`)
    return undefined
  }
}

function translateDestination(field: Field, listener: string, mosn: Translation): string {
  // MOSN's folder for logs is beside the folder of its configuration.
  const path = field.text('') || `../logs/${listener}_access.log`
  const stream = /^(?:\/dev\/)?(stdout|stderr)$/.exec(path)?.[1]
  if (stream !== undefined) return stream
  if (/^syslog($|:|\+)/.test(path)) field.refuse('names syslog, which is not supported')
  mosn.differ('the sidecar does not rotate an access log; use a tool such as logrotate')
  return mosn.files.logFile?.(field, path) ?? field.refuse('must be stdout or stderr')
}

function translateFormat(field: Field, mosn: Translation): AccessLogFormat {
  const template = field.text('') || defaultColumns.map((one) => one && `%${one}%`).join(' ')
  // Texts and variables alternate. A sign after a backslash is text, and so is the backslash.
  const parts = template.replace(/\n$/, '').split(/(?<!\\)%/)
  if (parts.length % 2 === 0) field.refuse('has a variable without its closing "%"')
  const texts = ['']
  const fields: AccessLogField[] = []
  for (const [at, part] of parts.entries()) {
    const translated = at % 2 === 0 ? part : translateVariable(part, field, mosn)
    if (typeof translated === 'string') texts[texts.length - 1] += translated
    else {
      fields.push(translated)
      texts.push('')
    }
  }
  const format = { kind: 'text', texts, fields } as const
  checkFormatSize(field, format)
  return format
}

function translateVariable(
  variable: string,
  field: Field,
  mosn: Translation,
): AccessLogField | '-' {
  if (variable === '') field.refuse('has a variable without a name')
  if (variable.startsWith('upstream_') && fieldNames.has(variable))
    mosn.differ("an access log names a host by its address, and a failure by Settee's error code")
  const name = fieldNames.get(variable)
  if (name !== undefined) return { name }
  const [, kind, header] = /^(?:Http[12]_)?(request|response)_header_(.+)$/.exec(variable) ?? []
  if (header === undefined) {
    // MOSN too writes a hyphen for a variable that it does not know.
    mosn.differ(`an access log has "-" in place of %${variable}%`)
    return '-'
  }
  if (isSecretHeader(header))
    mosn.differ(`as in MOSN, an access log has the secret in %${variable}%`)
  return { name: kind === 'request' ? 'header' : 'responseHeader', header }
}
