/** The errors of Settee that prove a mistake in the code or the deployment. The manual lists them. */
import { describeError, errorsWithin, isDecision, isRefusal } from '@settee/kit/internal'
import { findSetteeError, isSetteeError, type SetteeError } from '@settee/kit/internal'
import { maxErrorLength } from '../errors.ts'
import type { StepEnding } from './step-ending.ts'
import { classifyByPolicy, holdStep, isMistake } from './step-failure.ts'
import { retryPolicy, slowDown } from './step-failure.ts'

/** The same code would only repeat its work and fail again, so no timer retries the step. */
// prettier-ignore
export const unretriedMistakes: ReadonlySet<string> = new Set([
  'SETTEE_BOLT_UNENCODABLE_VALUE', 'SETTEE_RPC_BAD_RESULT', 'SETTEE_SAGA_BAD_OPTION',
  'SETTEE_SAGA_RESULT_LOST', 'SETTEE_TX_BARRIER_NO_RESULT', 'SETTEE_WORKFLOW_BAD_OPTION',
  'SETTEE_WORKFLOW_TOO_LARGE',
])

/** These can be fixed while the worker runs, if only because a called service has thrown them. */
// prettier-ignore
export const retriedMistakes: ReadonlySet<string> = new Set([
  // An invalid option or use of the API
  'SETTEE_BOOT_BAD_MODULE', 'SETTEE_BOOT_BAD_OPTION', 'SETTEE_BOOT_NOT_AWAITED',
  'SETTEE_CONFIG_BAD_VALUE', 'SETTEE_CONFIG_UNKNOWN_KEY', 'SETTEE_CONTRACT_INVALID',
  'SETTEE_DBPROXY_BAD_OPTION', 'SETTEE_GUARD_BAD_OPTION', 'SETTEE_HESSIAN_BAD_OPTION',
  'SETTEE_JOB_BAD_OPTION', 'SETTEE_JRAFT_BAD_OPTION', 'SETTEE_KV_BAD_REQUEST',
  'SETTEE_KV_CROSS_RANGE', 'SETTEE_MQ_BAD_FILTER', 'SETTEE_MQ_BAD_OPTION',
  'SETTEE_NACOS_BAD_OPTION', 'SETTEE_NEST_BAD_DECORATOR', 'SETTEE_NEST_BAD_OPTION',
  'SETTEE_NEST_NOT_INJECTED', 'SETTEE_OBSERVE_BAD_LEVEL', 'SETTEE_OBSERVE_BAD_METRIC',
  'SETTEE_RAFT_BAD_OPTION', 'SETTEE_REGISTRY_BAD_OPTION', 'SETTEE_RPC_BAD_CONTRACT',
  'SETTEE_RPC_BAD_OPTION', 'SETTEE_RUNTIME_BAD_OPTION', 'SETTEE_SQL_BAD_OPTION',
  'SETTEE_STATE_BAD_OPTION', 'SETTEE_TX_BAD_OPTION', 'SETTEE_TX_NOT_AWAITED',
  'SETTEE_TX_PROPAGATION', 'SETTEE_WIRE_BAD_OPTION',
  // Work that a repetition could double or skip
  'SETTEE_ID_CONFLICT', 'SETTEE_UNSAFE_REPETITION',
  // A value that does not fit its contract or limit
  'SETTEE_BOLT_CLASS_NAME_TOO_LONG', 'SETTEE_BOLT_HEADER_TOO_LARGE',
  'SETTEE_BOLT_MESSAGE_TOO_LARGE', 'SETTEE_DUBBO_MESSAGE_TOO_LARGE', 'SETTEE_GATEWAY_BAD_CALL',
  'SETTEE_HESSIAN_BAD_VALUE', 'SETTEE_HESSIAN_LIMIT_EXCEEDED', 'SETTEE_JOB_BAD_PAYLOAD',
  'SETTEE_JOB_TOO_LARGE', 'SETTEE_KV_BAD_VALUE', 'SETTEE_KV_TOO_LARGE', 'SETTEE_MQ_BAD_BODY',
  'SETTEE_MQ_TOO_LARGE', 'SETTEE_RAFT_TOO_LARGE', 'SETTEE_RPC_BAD_ARGUMENT',
  'SETTEE_RPC_PROTO_BAD_VALUE', 'SETTEE_RUNTIME_TOO_LARGE', 'SETTEE_STATE_BAD_VALUE',
  'SETTEE_STATE_TOO_LARGE', 'SETTEE_WIRE_BAD_MESSAGE',
  // SQL that Settee cannot run
  'SETTEE_DBPROXY_REFUSED', 'SETTEE_DBPROXY_TOO_LARGE', 'SETTEE_SQL_AMBIGUOUS',
  'SETTEE_SQL_EXECUTABLE_COMMENT', 'SETTEE_SQL_SYNTAX', 'SETTEE_SQL_TOO_DEEP',
  'SETTEE_SQL_TOO_LONG', 'SETTEE_SQL_TOO_MANY_STATEMENTS', 'SETTEE_SQL_UNSUPPORTED_MODE',
  'SETTEE_TX_BAD_QUERY', 'SETTEE_TX_UNSUPPORTED_SQL',
  // A missing right or token
  'SETTEE_ACCESS_DENIED', 'SETTEE_GATEWAY_ACTION_REFUSED', 'SETTEE_GATEWAY_LINK_REFUSED',
  'SETTEE_HTTP_FORBIDDEN', 'SETTEE_HTTP_UNAUTHORIZED', 'SETTEE_JOB_REFUSED', 'SETTEE_MQ_REFUSED',
  'SETTEE_RAFT_REFUSED', 'SETTEE_RUNTIME_FORBIDDEN', 'SETTEE_RUNTIME_UNAUTHENTICATED',
  'SETTEE_TX_REGISTRATION_REFUSED', 'SETTEE_WIRE_BAD_PROOF',
  // A missing table, method, route or component
  'SETTEE_BOOT_MISSING_DEPENDENCY', 'SETTEE_GATEWAY_NOT_EXPORTED', 'SETTEE_GATEWAY_NOT_IMPORTED',
  'SETTEE_MESH_NO_ROUTE', 'SETTEE_RPC_UNKNOWN_METHOD', 'SETTEE_RUNTIME_FUNCTION_NOT_LOADED',
  'SETTEE_RUNTIME_NO_COMPONENT', 'SETTEE_STATE_INCOMPATIBLE', 'SETTEE_TX_BARRIER_MISSING',
  // Versions or settings that do not fit
  'SETTEE_CONFIG_BAD_KEY', 'SETTEE_DBPROXY_BAD_RULES', 'SETTEE_DBPROXY_SCHEMA_DIFFERS',
  'SETTEE_DRIVER_UNSUPPORTED', 'SETTEE_DUBBO_UNSUPPORTED_SERIALIZATION', 'SETTEE_FIELD_FORMAT',
  'SETTEE_FORMAT_NEWER', 'SETTEE_JRAFT_OTHER_GROUP', 'SETTEE_KV_FORMAT', 'SETTEE_KV_SPLIT_MISMATCH',
  'SETTEE_KV_WRONG_STORE', 'SETTEE_MQ_FORMAT', 'SETTEE_MQ_UNSUPPORTED', 'SETTEE_RAFT_FORMAT',
  'SETTEE_RAFT_WRONG_CLUSTER', 'SETTEE_RUNTIME_UNIMPLEMENTED', 'SETTEE_SAGA_UNSUPPORTED',
  'SETTEE_TX_SQLITE_UNUSABLE', 'SETTEE_TX_XA_UNAVAILABLE', 'SETTEE_WASM_BAD_MODULE',
  'SETTEE_WORKFLOW_UNSUPPORTED',
])

/** Like `classifyByPolicy`, but a mistake waits for a fix, unless the step has refused. */
export const classifyFailure: typeof classifyByPolicy = (thrown, earlier, policy, now) => {
  const ending = classifyByPolicy(thrown, earlier, policy, now)
  if (isRefusal(thrown, policy.refusesOn) || isDecision(findSetteeError(thrown))) return ending
  return classifyMistake(thrown, earlier, policy.refusesOn) ?? ending
}

/**
 * Returns undefined unless the error proves a mistake.
 * @param handledCodes the codes that the definition expects.
 */
export function classifyMistake(
  thrown: unknown,
  earlier: readonly StepEnding[],
  handledCodes: readonly string[],
): StepEnding | undefined {
  const cause = findMistake(thrown)?.code
  if (cause === undefined || handledCodes.includes(cause)) return undefined
  const ending = { ...holdStep('mistake', describeError(thrown, maxErrorLength)), cause }
  if (unretriedMistakes.has(cause)) return ending
  const { minMs, maxMs } = retryPolicy
  const pauseMs = Math.min(minMs * 2 ** earlier.filter(isMistake).length, maxMs)
  return { ...ending, isHopeless: false, retryMs: slowDown(pauseMs, earlier) }
}

/** The step has done its work, so no timer repeats it. */
export function holdBadResult(problem: unknown): StepEnding {
  const error = `the result of the step cannot be stored: ${describeError(problem, maxErrorLength)}`
  return holdStep('mistake', error)
}

/** Looks through wrappers, except those that report a decision which no fix would change. */
function findMistake(thrown: unknown): SetteeError | undefined {
  return errorsWithin(thrown, isDecision).keys().find(provesMistake)
}

function provesMistake(error: unknown): error is SetteeError {
  if (!isSetteeError(error)) return false
  const { code, details } = error
  return (
    unretriedMistakes.has(code) ||
    retriedMistakes.has(code) ||
    details?.['absentModule'] !== undefined
  )
}
