/** The details of a gRPC status, from which Dapr's SDKs read the code of an error. */
import { statuses, type Status } from '@settee/grpc/internal'
import type { SetteeError } from '@settee/kit/internal'
import { int, message, repeated, text } from '@settee/protobuf/internal/schema'
import { anyValue, stringMap } from '../protocol/fields.ts'

const status = message({ code: [1, int], message: [2, text], details: [3, repeated(anyValue)] })
const errorInfo = message({ reason: [1, text], domain: [2, text], metadata: [3, stringMap] })
const resourceInfo = message({ resourceType: [1, text], resourceName: [2, text] })
const violation = message({ field: [1, text], description: [2, text] })
const badRequest = message({ fieldViolations: [1, repeated(violation)] })

/** The errors whose name in gRPC differs from that in HTTP. */
const reasons: Readonly<Record<string, string>> = {
  ERR_PUBSUB_CLOUD_EVENTS_SER: 'DAPR_PUBSUB_CLOUD_EVENT_CREATION',
  ERR_PUBSUB_EMPTY: 'DAPR_PUBSUB_NAME_EMPTY',
  ERR_PUBSUB_EVENTS_SER: 'DAPR_PUBSUB_MARSHAL_EVENTS',
  ERR_PUBSUB_FORBIDDEN: 'DAPR_PUBSUB_FORBIDDEN',
  ERR_PUBSUB_NOT_FOUND: 'DAPR_PUBSUB_NOT_FOUND',
  ERR_PUBSUB_PUBLISH_MESSAGE: 'DAPR_PUBSUB_PUBLISH_MESSAGE',
  ERR_PUBSUB_REQUEST_METADATA: 'DAPR_PUBSUB_METADATA_DESERIALIZATION',
  ERR_STATE_STORE_NOT_FOUND: 'DAPR_STATE_NOT_FOUND',
  ERR_TOPIC_NAME_EMPTY: 'DAPR_PUBSUB_TOPIC_NAME_EMPTY',
}

/** The failures of methods that Dapr names alike, whatever their cause. */
const reasonsOfMethods: readonly (readonly [RegExp, string])[] = [
  [/\/ScheduleJob/, 'DAPR_SCHEDULER_SCHEDULE_JOB'],
  [/\/GetJob/, 'DAPR_SCHEDULER_GET_JOB'],
  [/\/ListJobs/, 'DAPR_SCHEDULER_LIST_JOBS'],
  [/\/DeleteJob/, 'DAPR_SCHEDULER_DELETE_JOB'],
  [/\/(Bulk)?PublishEvent/, 'DAPR_PUBSUB_PUBLISH_MESSAGE'],
]

/**
 * Returns the value of the trailer `grpc-status-details-bin`. It uses these `details` of the error:
 * `daprReason` or `daprCode`, `resourceType` with `resourceName`, and `field`.
 *
 * @param sent must be the call's status and message, because clients compare them.
 */
export function encodeErrorDetails(
  error: SetteeError,
  path: string,
  sent: { readonly status: Status; readonly message: string },
): string {
  const { daprReason, daprCode, resourceType, resourceName, field } = error.details as Readonly<
    Record<string, string | undefined>
  >
  const reason =
    daprReason ??
    reasons[daprCode ?? ''] ??
    daprCode ??
    reasonsOfMethods.find(([pattern]) => pattern.test(path))?.[1] ??
    error.code
  const parts = {
    ErrorInfo: errorInfo.encode({ reason, domain: 'dapr.io', metadata: { code: error.code } }),
    ...(resourceType && { ResourceInfo: resourceInfo.encode({ resourceType, resourceName }) }),
    ...(field && {
      BadRequest: badRequest.encode({ fieldViolations: [{ field, description: sent.message }] }),
    }),
  }
  const details = Object.entries(parts).map(([name, value]) => ({
    typeUrl: `type.googleapis.com/google.rpc.${name}`,
    value,
  }))
  const code = statuses.indexOf(sent.status)
  return status.encode({ code, message: sent.message, details }).toString('base64')
}
