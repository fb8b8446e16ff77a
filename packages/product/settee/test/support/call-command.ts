/**
 * Runs the command of an API method in this process, and returns its response instead of printing
 * it.
 */
import { createClient } from '../../src/cli/api-client.ts'
import { findCommand, loadModuleClis } from '../../src/cli/discovery.ts'
import { parseOptions } from '../../src/cli/parse-options.ts'
import { describeRequest, isChange, readRequests } from '../../src/cli/requests.ts'
import type { AnyMethod } from '@settee/kit'

export interface CalledCommand {
  readonly method: AnyMethod
  readonly isChange: boolean
  readonly answer: unknown
  /** The text that the command prints for the response. */
  readonly render: () => string
}

/** @param line the arguments, as a list or separated by single spaces. A change is made by "ada". */
export async function callCommand(url: string, line: string | string[]): Promise<CalledCommand> {
  const { command, args } = (await findCommand(typeof line === 'string' ? line.split(' ') : line))!
  const { module: moduleName, name, method } = command.api!
  const flags = [`--url=${url}`, ...(isChange(method.http!) ? ['--by=ada'] : [])]
  const { options, positional } = parseOptions(
    await command.loadOptions(),
    args.toSpliced(args.includes('--') ? args.indexOf('--') : args.length, 0, ...flags),
  )
  const shape = describeRequest(method.requestSchema, method.http)
  const [request] = readRequests(shape, command.usage, options, positional)
  const answer = await createClient(options).call(method, request)
  const { cli } = (await loadModuleClis()).find(({ module }) => module?.name === moduleName)!
  return {
    method,
    isChange: isChange(method.http!),
    answer,
    render: () => (cli.methods![name] || undefined)!.render!(answer, request as never),
  }
}
