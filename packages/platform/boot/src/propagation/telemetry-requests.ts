/** Recognises the requests of telemetry exporters, which inherit the context of whatever they record. */

const paths = new RegExp(
  [
    String.raw`/v1(?:development)?/(?:traces|metrics|logs|profiles)$`, // OTLP
    String.raw`/api/\d+/(?:envelope|store)/?$`, // Sentry
    String.raw`/api/v[12]/spans$`, // Zipkin
    String.raw`^/api/traces$`, // Jaeger
    String.raw`^/v0\.\d/(?:traces|stats|config)$`, // Datadog's agent
    String.raw`^/agent_listener/`, // New Relic
    String.raw`/intake/v\d/(?:rum/)?events$`, // Elastic APM
    String.raw`/loki/api/v1/push$`,
    String.raw`^/metrics/job[/@]`, // Prometheus Pushgateway
    String.raw`^/services/collector\b`, // Splunk
    String.raw`^/v2(?:\.1)?/track$`, // Application Insights
  ].join('|'),
)
const headers = [
  'x-sentry-auth',
  'dd-api-key',
  'datadog-meta-lang',
  'dd-telemetry-api-version',
  'x-honeycomb-team',
  'x-prometheus-remote-write-version',
  'bugsnag-api-key',
  'x-rollbar-access-token',
]
/** CloudWatch Logs names the operation in a header. */
const awsTarget = /^Logs_\d+\./
const userAgent = /\b(?:OTel-OTLP|opentelemetry)/i

export function isTelemetry(url: URL, header: (name: string) => string | undefined): boolean {
  return (
    paths.test(url.pathname) ||
    headers.some((name) => header(name) !== undefined) ||
    awsTarget.test(header('x-amz-target') ?? '') ||
    userAgent.test(header('user-agent') ?? '')
  )
}
