/** The error codes of the gateway. */
import { defineErrors, type ErrorFactory } from '@settee/kit/internal'

export const gatewayErrors = {
  SETTEE_GATEWAY_BAD_CONFIG: {
    retryable: false,
    summary: 'The configuration is invalid. A running gateway keeps its previous configuration.',
  },
  SETTEE_GATEWAY_LINK_DOWN: {
    retryable: true,
    summary:
      'There is no link to the other site, or it gave no response. A request that was sent may have run.',
  },
  SETTEE_GATEWAY_LINK_REFUSED: {
    retryable: false,
    summary: "One gateway does not accept the other's certificate, site name or protocol version.",
  },
  SETTEE_GATEWAY_BAD_MESSAGE: {
    retryable: false,
    summary: 'A gateway has sent a message that is malformed, unknown or too large.',
  },
  SETTEE_GATEWAY_TOPIC_REFUSED: {
    retryable: false,
    summary:
      'The other site does not import a topic, or refuses its next message. The messages wait at their source.',
  },
  SETTEE_GATEWAY_TOPIC_DELAYED: {
    retryable: true,
    summary: 'The messages of a topic cannot cross at the moment. They wait at their source.',
  },
  SETTEE_GATEWAY_OVERLOADED: {
    retryable: true,
    summary: 'A link has too many connections or requests in progress. The request has not run.',
  },
  SETTEE_GATEWAY_REMOTE_FAILED: {
    retryable: true,
    summary: "The other gateway has failed to handle a request. That gateway's log has the cause.",
  },
  SETTEE_GATEWAY_NOT_IMPORTED: {
    retryable: false,
    summary: "The service is not in the imports of the caller's gateway. The call has not run.",
  },
  SETTEE_GATEWAY_NOT_EXPORTED: {
    retryable: false,
    summary:
      'The other site does not export this service, protocol or method to the caller. The call has not run.',
  },
  SETTEE_GATEWAY_BAD_CALL: {
    retryable: false,
    summary:
      'A gateway cannot inspect the call, or the call is too large, contains its xid, or is in a global transaction that could not undo it.',
  },
  SETTEE_GATEWAY_QUOTA_EXCEEDED: {
    retryable: true,
    summary: "The caller's site has exceeded its quota at the other site. The call has not run.",
  },
  SETTEE_GATEWAY_UNAVAILABLE: {
    retryable: true,
    summary:
      'There is no link to the other site, or a gateway cannot use its audit log or control plane. The call has not run.',
  },
  SETTEE_GATEWAY_ACTION_REFUSED: {
    retryable: false,
    summary:
      'A call of a TCC action lacks a global transaction, a valid key or the right to use it.',
  },
  SETTEE_GATEWAY_ACTION_NOT_EXPORTED: {
    retryable: false,
    summary: 'A pending TCC action is no longer exported, so it cannot be confirmed or cancelled.',
  },
  SETTEE_GATEWAY_ACTION_MISPLACED: {
    retryable: false,
    summary:
      'A pending TCC action was tried under a name that the gateways cannot assign to one of the linked sites.',
  },
  SETTEE_GATEWAY_ACTION_FAILED: {
    retryable: false,
    summary: 'A step of a TCC action has failed. The coordinator repeats a confirm or cancel.',
  },
} as const

export const gatewayError: ErrorFactory<keyof typeof gatewayErrors> = defineErrors(gatewayErrors)
