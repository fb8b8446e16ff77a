/**
 * How a module contributes commands to `settee`.
 *
 * Each HTTP method of a module's API is a command without further code: `settee MODULE METHOD`,
 * with the fields of the request as arguments and flags. A {@link ModuleCli} renames such commands,
 * formats their output, and adds commands that are not API methods.
 */
import type {
  AnyMethod,
  Config,
  ConfigSchema,
  Methods,
  RequestOf,
  ResponseOf,
  StandardSchema,
} from '@settee/kit/internal'
import type { Shown } from '../api.ts'

/** The fields of a request or of a data file. */
export type Fields = Readonly<Record<string, unknown>>

/** Imports the `cli.ts` of a module. Only the command line calls it; a server never does. */
export type LoadCli<ApiMethods extends Methods = Methods> = () => Promise<{
  readonly cli: ModuleCli<ApiMethods>
}>

/** What a module's `cli.ts` exports as `cli`. */
export interface ModuleCli<ApiMethods extends Methods = Methods> {
  /** Describes the noun in `settee NOUN --help`. Default: the module's summary. */
  readonly summary?: string
  /** Customises the commands of API methods. `false` means that the method has no command. */
  readonly methods?: {
    readonly [Name in keyof ApiMethods]?: MethodCommand<ApiMethods[Name]> | false
  }
  /** Commands that are not API methods. They may use any noun, or none. */
  readonly commands?: readonly Command[]
  /**
   * Rewrites the files of `settee apply` before they are sent, by kind (`applies` of a method, which
   * may be another module's). A number that JavaScript would alter arrives as a `Literal`.
   */
  readonly prepareFiles?: Readonly<Record<string, (fields: Fields) => Fields | Promise<Fields>>>
}

/** Customises the command of one API method. */
export interface MethodCommand<Method extends AnyMethod = AnyMethod> {
  /** The verb. Default: the name of the method in kebab case. */
  readonly name?: string
  /** Flags in addition to the fields of the request. */
  readonly options?: ConfigSchema
  readonly completeRequests?: CompleteRequests
  /**
   * Whether the response contains a secret that is shown only once. `--json` then refuses repeated
   * arguments, because it would print the earlier responses to stderr, which is often logged.
   */
  readonly hasSecretResponse?: boolean
  /** Whether the response, though it is printed, gives the exit code 1. @internal */
  isFailure?(answer: Shown<ResponseOf<Method>>): boolean
  /** Formats the response, unless `--json` is given. Default: a line for each field. */
  render?(answer: Shown<ResponseOf<Method>>, request: RequestOf<Method>): string
  /**
   * Replaces `runDefault`, which sends requests (by default those of the context) and prints their
   * responses.
   */
  run?(
    context: CommandContext,
    runDefault: (requests?: readonly Fields[]) => Promise<void>,
  ): Promise<void>
}

/** Checks or rewrites the requests that were read from the arguments, before they are validated. */
export type CompleteRequests = (
  requests: readonly Fields[],
) => readonly Fields[] | Promise<readonly Fields[]>

/** A command that a module adds to `settee`. */
export type Command = ParsedCommand | UnparsedCommand

interface CommandHelp {
  /** All words after `settee`, such as `saga check` or `backup`. */
  readonly words: string
  /** The rest of the usage line, such as `FILE…`. Default: the required fields of `request`. */
  readonly arguments?: string
  /** One sentence in the imperative. */
  readonly summary: string
  /** Further paragraphs for `--help`, already wrapped to 80 columns. */
  readonly details?: string
  /** Where `settee --help` lists a command that has no noun. Default: `Inspect`. */
  readonly group?: 'Run' | 'Inspect' | 'Maintain'
}

/** A command whose flags and `SETTEE_*` variables are parsed before it runs. */
export interface ParsedCommand<Options extends ConfigSchema = ConfigSchema> extends CommandHelp {
  /** Include `connectionOptions` to use the client, and `changeOptions` to send changes. */
  readonly options: Options
  /**
   * The request schema. Its required fields become arguments, and all its fields become flags.
   * `options` override those flags.
   */
  readonly request?: StandardSchema<unknown> | undefined
  readonly completeRequests?: CompleteRequests | undefined
  run(context: CommandContext<Options>): Promise<void>
}

/** A command that parses its own arguments, for example because it starts a server. */
export interface UnparsedCommand extends CommandHelp {
  /** The options to list in the help. */
  loadOptions?(): Promise<ConfigSchema>
  /** @param argv the arguments after the words of the command. */
  main(argv: readonly string[]): Promise<void>
}

/** What the `run` function of a command receives. */
export interface CommandContext<Options extends ConfigSchema = ConfigSchema> {
  /** The arguments after the words of the command, flags included. */
  readonly argv: readonly string[]
  /** The arguments that are not flags. */
  readonly positional: readonly string[]
  readonly options: Config<Options>
  /**
   * The validated requests; empty without a request schema. Only a command that changes state can
   * have several.
   */
  readonly requests: readonly Fields[]
  /** Whether `--json` was given. */
  readonly isJson: boolean
  readonly client: ApiClient
}

/** Calls the control plane at `--url`. A refusal is SETTEE_CLI_REFUSED, with `details.status`. */
export interface ApiClient {
  /**
   * Calls an API method of any module, and adds `--by`, `--why`, a request id and the current values
   * of its subject to a change.
   */
  readonly call: <Method extends AnyMethod>(
    method: Method,
    request?: Fields,
  ) => Promise<Shown<ResponseOf<Method>>>
  /** Sends a request to a route that is not an API method. `path` is relative to `/api/`. */
  readonly send: (verb: string, path: string, body?: Fields) => Promise<unknown>
}

/** Infers the type of `context.options` from `options`. */
export function defineCommand<const Options extends ConfigSchema>(
  command: ParsedCommand<Options>,
): Command {
  return command as unknown as Command
}
