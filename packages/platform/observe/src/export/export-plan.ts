/**
 * Decides where and how each signal is exported. The settings `observe.*` override `OTEL_*`
 * variables.
 */
import { bootError } from '@settee/boot/internal'
import {
  longestTimerMs,
  messageOf,
  type Config,
  type ConfigSchema,
  type Identity,
} from '@settee/kit/internal'
import type { Environment } from '@settee/wire/internal'
import { readSampler, type Sampler } from '../trace/sampler.ts'
import { collectorAt, type Collector } from './collectors.ts'
import { OtelVariables, parseHeaders, parsePairs, type Pairs } from './otel-variables.ts'

export const exportSettings = {
  traces: {
    type: 'boolean',
    default: true,
    summary:
      'Whether to export traces. They go to the control plane unless a collector is configured.',
  },
  'metrics-every': {
    type: 'durationMs',
    default: 15_000,
    summary:
      'Interval at which metrics are exported to the control plane or to observe.otlp. 0 means never.',
  },
  otlp: {
    type: 'urls',
    default: '',
    summary:
      'URL of an OpenTelemetry collector for traces, logs and metrics, such as http://127.0.0.1:4318.',
  },
  zipkin: {
    type: 'urls',
    default: '',
    summary: 'URL of a Zipkin server for traces, such as http://127.0.0.1:9411.',
  },
  authorization: {
    type: 'secret',
    default: '',
    summary:
      'Authorization header for the collector or Zipkin, such as Bearer TOKEN. Empty sends none.',
  },
  headers: {
    type: 'secret',
    default: '',
    summary: 'Additional headers for the collector, such as x-api-key=KEY,x-tenant=shop.',
  },
  timeout: {
    type: 'durationMs',
    default: 0,
    summary:
      'Timeout of a request to the collector. 0 means OTEL_EXPORTER_OTLP_TIMEOUT, or else 10s.',
  },
  compression: {
    type: 'string',
    default: '',
    summary:
      'Compression of requests to the collector: gzip or none. Empty means OTEL_EXPORTER_OTLP_COMPRESSION, or else none.',
  },
} as const satisfies ConfigSchema

export type ExportSettings = Config<typeof exportSettings>
type SignalName = 'traces' | 'logs' | 'metrics'

export interface ExportPlan {
  /** Set by OTEL_SDK_DISABLED. Nothing is exported, not even to the control plane. */
  readonly isDisabled: boolean
  /** The collector of each signal. Undefined for a signal that goes to the control plane. */
  readonly collectors: Partial<Record<SignalName, Collector | undefined>>
  readonly isZipkin: boolean
  readonly metricsEveryMs: number
  readonly sampler: Sampler | undefined
  /** Resource attributes in addition to those of the process's identity. */
  readonly attributes: Pairs
  /**
   * The service name for external collectors. The control plane always gets the application's name.
   */
  readonly serviceName: string
  readonly variables: OtelVariables
}

/** @throws SETTEE_BOOT_BAD_OPTION. */
export function planExport(
  settings: ExportSettings,
  env: Environment,
  { name }: Identity,
): ExportPlan {
  const { otlp, zipkin, 'metrics-every': everyMs } = settings
  if (otlp !== '' && zipkin !== '')
    throw badOption(
      'observe.otlp and observe.zipkin are both set, but traces can go to only one; remove one of them',
    )
  const variables = new OtelVariables(env)
  const sources = { settings, settingOptions: readSettingOptions(settings, env), variables }
  const isDisabled = otlp + zipkin === '' && variables.flag('OTEL_SDK_DISABLED')
  const zipkinCollector = isDisabled ? undefined : findZipkin(sources)
  const collectors: ExportPlan['collectors'] = isDisabled
    ? {}
    : {
        traces: zipkinCollector ?? findOtlp('traces', sources),
        logs: findOtlp('logs', sources),
        metrics: findOtlp('metrics', sources),
      }
  let metricsEveryMs = everyMs
  if (collectors.metrics !== undefined) {
    variables.choice('OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE', ['cumulative'])
    if (everyMs === exportSettings['metrics-every'].default)
      metricsEveryMs = variables.number('OTEL_METRIC_EXPORT_INTERVAL') || everyMs
  }
  const attributes = variables.parsed('OTEL_RESOURCE_ATTRIBUTES', parsePairs) ?? {}
  const hasCollector = Object.values(collectors).some(Boolean)
  const configuredName =
    hasCollector && (variables.text('OTEL_SERVICE_NAME') ?? attributes['service.name'])
  return {
    isDisabled,
    collectors,
    isZipkin: zipkinCollector !== undefined,
    metricsEveryMs,
    sampler: readSampler(variables),
    attributes,
    serviceName: configuredName || name,
    variables,
  }
}

interface Sources {
  readonly settings: ExportSettings
  /** The options from the settings, which override the environment variables. */
  readonly settingOptions: Partial<Collector>
  readonly variables: OtelVariables
}

function badOption(message: string): Error {
  return bootError('SETTEE_BOOT_BAD_OPTION', message)
}

function readSettingOptions(settings: ExportSettings, env: Environment): Partial<Collector> {
  const { compression, timeout, headers } = settings
  if (!['', 'gzip', 'none'].includes(compression))
    throw badOption(`observe.compression must be gzip or none, not ${JSON.stringify(compression)}`)
  try {
    return {
      env,
      headers: parseHeaders(headers.reveal()),
      ...(timeout > 0 && { timeoutMs: Math.min(timeout, longestTimerMs) }),
      ...(compression !== '' && { isGzip: compression === 'gzip' }),
    }
  } catch (error) {
    throw badOption(`observe.headers is invalid: ${messageOf(error)}`)
  }
}

function findZipkin({ settings, settingOptions, variables }: Sources): Collector | undefined {
  const { otlp, zipkin, authorization } = settings
  if (zipkin !== '') return collectorAt(zipkin, authorization, settingOptions)
  if (otlp !== '' || variables.text('OTEL_TRACES_EXPORTER')?.toLowerCase() !== 'zipkin')
    return undefined
  const url = variables.parsed('OTEL_EXPORTER_ZIPKIN_ENDPOINT', parseUrl)
  const isFullUrl = url !== undefined
  return collectorAt(url ?? 'http://localhost:9411', authorization, {
    ...settingOptions,
    isFullUrl,
  })
}

function findOtlp(signal: SignalName, sources: Sources): Collector | undefined {
  const { settings, settingOptions, variables } = sources
  const endpoint = settings.otlp === '' ? readEndpoint(signal, variables) : { url: settings.otlp }
  if (endpoint === undefined) return undefined
  const variableNameOf = (option: string): string => variables.nameFor(signal, option)
  const timeoutMs = variables.number(variableNameOf('TIMEOUT'))
  const { url, ...endpointOptions } = endpoint
  return collectorAt(url, settings.authorization, {
    ...endpointOptions,
    ...(timeoutMs !== undefined && { timeoutMs: timeoutMs || longestTimerMs }),
    isGzip: variables.choice(variableNameOf('COMPRESSION'), ['gzip', 'none']) === 'gzip',
    tls: {},
    ...settingOptions,
    headers: {
      ...variables.parsed(variableNameOf('HEADERS'), parseHeaders),
      ...settingOptions.headers,
    },
  })
}

/** Fills in the TLS options of the plan's OTLP collectors. Call it before the first export. */
export async function loadCollectorTls({ collectors, variables }: ExportPlan): Promise<void> {
  for (const [signal, collector] of Object.entries(collectors)) {
    if (collector?.tls === undefined) continue
    const { readCollectorTls } = await import('./collector-tls.ts')
    Object.assign(collector.tls, readCollectorTls(signal, variables))
  }
}

function readEndpoint(
  signal: SignalName,
  variables: OtelVariables,
): (Pick<Collector, 'isGrpc' | 'isFullUrl'> & { readonly url: string }) | undefined {
  if (variables.choice(`OTEL_${signal.toUpperCase()}_EXPORTER`, ['otlp', 'none']) === 'none')
    return undefined
  const variableNameOf = (option: string): string => variables.nameFor(signal, option)
  const isGrpc = variables.choice(variableNameOf('PROTOCOL'), ['http/protobuf', 'grpc']) === 'grpc'
  const url = variables.parsed(variableNameOf('ENDPOINT'), (text) => {
    if (!isGrpc || text.includes('://')) return parseUrl(text)
    return parseUrl(`${variables.flag(variableNameOf('INSECURE')) ? 'http' : 'https'}://${text}`)
  })
  const isFullUrl = variableNameOf('ENDPOINT') !== 'OTEL_EXPORTER_OTLP_ENDPOINT'
  return url === undefined ? undefined : { url, isGrpc, isFullUrl }
}

/**
 * Validates a collector URL and escapes its commas, because `collectorAt` splits its list of URLs
 * at commas.
 */
function parseUrl(text: string): string {
  const url = URL.parse(text)
  if (url !== null && /^https?:$/.test(url.protocol)) return url.href.replaceAll(',', '%2C')
  throw new Error('it must be a URL such as http://collector:4318')
}
