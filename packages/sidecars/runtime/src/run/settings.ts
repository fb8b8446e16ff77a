/** The settings `--runtime.…`, and the names that Dapr has for them. */
import type { Config, ConfigSchema } from '@settee/kit/internal'
import { defaultLimits } from '../config/model.ts'

export const runtimeSettings = {
  'app-id': {
    type: 'string',
    default: '',
    summary:
      'Name of the application. Its replicas share state, messages and jobs; empty invents one.',
  },
  'app-port': {
    type: 'port',
    default: 0,
    summary: 'Port of the application; 0 means that it only makes calls.',
  },
  'app-protocol': {
    type: 'string',
    default: 'http',
    summary: "Protocol of the application's port: http or grpc.",
  },
  'app-host': { type: 'string', default: '127.0.0.1', summary: 'Address of the application.' },
  'app-ready-path': {
    type: 'string',
    default: '',
    summary:
      'HTTP path that must respond with 2xx before deliveries begin; empty waits only for the port.',
  },
  'app-token': {
    type: 'secret',
    default: '',
    summary: 'Token that the runtime sends to the application as dapr-api-token.',
  },
  'app-timeout': {
    type: 'durationMs',
    default: defaultLimits.appTimeoutMs,
    summary: "Maximum wait for the application's response to an invocation, a message or a job.",
  },
  'app-max-concurrency': {
    type: 'integer',
    default: 0,
    summary: 'Maximum number of requests that the application handles at once; 0 means no limit.',
  },
  'resources-path': {
    type: 'string',
    default: '',
    isRepeatable: true,
    summary:
      'YAML file, or folder of them, with components and subscriptions; empty uses the default components.',
  },
  'dapr-config': {
    type: 'string',
    default: '',
    summary: "File with Dapr's Configuration resource, which --config also accepts.",
  },
  'api-host': {
    type: 'string',
    default: '127.0.0.1',
    summary: 'Address of the two API ports. Unlike other listeners, they do not follow --host.',
  },
  'http-port': {
    type: 'port',
    default: 3500,
    summary: 'Port of the HTTP API; 0 takes any free port, which is the default with a COMMAND.',
  },
  'grpc-port': {
    type: 'port',
    default: 50_001,
    summary: 'Port of the gRPC API; 0 takes any free port, which is the default with a COMMAND.',
  },
  'api-token': {
    type: 'secret',
    default: '',
    summary: 'Token that callers of the API must send as dapr-api-token.',
  },
  'max-body-size': {
    type: 'sizeBytes',
    default: defaultLimits.maxBodyBytes,
    summary: 'Maximum size of a request to the API, and of a response of the application.',
  },
  'max-concurrent-requests': {
    type: 'integer',
    default: defaultLimits.maxConcurrentRequests,
    summary: 'Maximum number of running HTTP requests, and of the gRPC calls of one connection.',
  },
  'drain-timeout': {
    type: 'durationMs',
    default: defaultLimits.drainTimeoutMs,
    summary: 'Maximum wait, at a stop, for the deliveries that the application is handling.',
  },
  'exit-timeout': {
    type: 'durationMs',
    default: 10_000,
    summary: 'Maximum wait, after that, for the application to exit. A COMMAND is then killed.',
  },
} as const satisfies ConfigSchema

export type RuntimeSettings = Config<typeof runtimeSettings>

type Key = keyof typeof runtimeSettings

/** Dapr's environment variables. A variable of Settee takes precedence. */
export const daprVariables: Readonly<Record<string, Key>> = {
  APP_ID: 'app-id',
  APP_PORT: 'app-port',
  APP_PROTOCOL: 'app-protocol',
  APP_API_TOKEN: 'app-token',
  DAPR_HTTP_PORT: 'http-port',
  DAPR_GRPC_PORT: 'grpc-port',
  DAPR_API_TOKEN: 'api-token',
}
