/** Translates the flags of `dapr run`, and refuses those that have no equivalent. */
import { usageError } from '@settee/boot/internal/cli'
import { runtimeSettings } from './settings.ts'

const renamedFlags: ReadonlyMap<string, string> = new Map([
  ['-a', '--app-id'],
  ['-p', '--app-port'],
  ['-P', '--app-protocol'],
  ['-H', '--http-port'],
  ['-G', '--grpc-port'],
  ['-d', '--resources-path'],
  ['-c', '--config'],
  ['--dapr-http-port', '--http-port'],
  ['--dapr-grpc-port', '--grpc-port'],
  ['--components-path', '--resources-path'],
  ['--app-channel-address', '--app-host'],
  ['--log-level', '--log.level'],
])

const refusedFlags: readonly (readonly [RegExp, string])[] = [
  [/^(-f|--run-file)$/, 'start one "settee runtime run" for each application'],
  [/^--(enable-)?app-health-/, 'use --app-ready-path, which the runtime checks only at the start'],
  [/^--(placement|scheduler)-host-address$/, 'give the address of the control plane with --url'],
  [/^--dapr-http-max-request-size$/, 'use --max-body-size, with a unit such as 16MiB'],
  [/^--dapr-listen-addresses$/, 'use --api-host'],
  [/^--dapr-internal-grpc-port$/, 'use --rpc.port'],
  [/^--dapr-(graceful|block)-shutdown-/, 'use --drain-timeout and --exit-timeout'],
  [/^--app-max-concurrency$/, 'use the metadata "concurrency" of a subscription, or --guard.flow'],
  [/^--enable-api-logging$/, 'remove it'],
]

/**
 * Also expands `--app-id` to `--runtime.app-id`.
 * @throws a usage error.
 */
export function translateFlags(args: readonly string[]): readonly string[] {
  return args.map(translateFlag)
}

function translateFlag(argument: string): string {
  const [, given, rest = ''] = /^(--[\w-]+|-[a-zA-Z])(=.*|)$/s.exec(argument) ?? []
  if (given === undefined) return argument
  const advice = refusedFlags.find(([pattern]) => pattern.test(given))?.[1]
  if (advice !== undefined) throw usageError(`Dapr's flag ${given} is not supported; ${advice}`)
  const flag = renamedFlags.get(given) ?? given
  const key = flag.slice(2)
  return `${Object.hasOwn(runtimeSettings, key) ? `--runtime.${key}` : flag}${rest}`
}
