/**
 * Preconditions of operator actions. A contract names, for each action, the GET method that shows
 * the action's subject, and the values of that response on which the operator decides. A client
 * sends the values that it has shown as `ifMatch`, and the server refuses the action if they have
 * changed. The console and the command line import this file too.
 */
import type {
  AnyMethod,
  Contract,
  Methods,
  RequestOf,
  ResponseOf,
} from '@settee/kit/internal/contract'
import type { Shown } from './shown.ts'

type Fields = Readonly<Record<string, unknown>>

interface Precondition<Name, Action extends AnyMethod, Read extends AnyMethod> {
  /** The GET method that shows the subject. Actions with the same read run one after another. */
  readonly read: Name
  /** Returns the request of `read`. Default: an empty request. */
  request?(action: Shown<RequestOf<Action>>): {
    readonly [Field in keyof RequestOf<Read>]?: RequestOf<Read>[Field] | undefined
  }
  /**
   * Returns the values that must not have changed, or undefined if the subject does not exist. They
   * are stored in the change log, so keep them small and free of secrets. Omit what changes by
   * itself without changing the operator's decision, such as the time of the next attempt.
   */
  select(response: Shown<ResponseOf<Read>>, action: Shown<RequestOf<Action>>): unknown
}

type Preconditions<Offered extends Methods> = {
  readonly [Action in keyof Offered]?: {
    [Name in keyof Offered]: Precondition<Name, Offered[Action], Offered[Name]>
  }[keyof Offered]
}

interface MethodWithPrecondition extends AnyMethod {
  readonly precondition?: Precondition<string, AnyMethod, AnyMethod>
}

/** Returns the contract with a precondition for each of the named actions. */
export function withPreconditions<Offered extends Methods>(
  contract: Contract<Offered>,
  preconditions: NoInfer<Preconditions<Offered>>,
): Contract<Offered> {
  const methods = Object.entries(contract.methods).map(([name, method]) => {
    const precondition = preconditions[name]
    return [name, precondition === undefined ? method : { ...method, precondition }] as const
  })
  return { ...contract, methods: Object.fromEntries(methods) as Offered }
}

/** The subject of one request of an action. */
export interface Subject {
  /** The name and the request of the GET method that shows the subject. */
  readonly read: string
  readonly request: Fields
  /** Returns the value of `ifMatch` for a response of `read`. Pass null for the status 404. */
  valuesOf(response: unknown): unknown
}

/** Returns undefined for an action without a precondition. */
export function subjectOf(method: AnyMethod, request: Fields): Subject | undefined {
  const { precondition, requestSchema } = method as MethodWithPrecondition
  if (precondition === undefined) return undefined
  // Valibot validates synchronously, and fills in the defaults even if the request is incomplete.
  const { value = request } = requestSchema!['~standard'].validate(request) as { value?: unknown }
  return {
    read: precondition.read,
    request: precondition.request?.(value as never) ?? {},
    valuesOf: (response) =>
      response === null ? null : (precondition.select(response as never, value as never) ?? null),
  }
}
