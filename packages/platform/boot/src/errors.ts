/** The error codes of `boot`. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit/internal'

/**
 * The error codes of processes and their modules, each with its meaning and whether it is
 * retryable.
 */
export const bootErrors = {
  SETTEE_BOOT_BAD_OPTION: { retryable: false, summary: 'An option has an invalid value.' },
  SETTEE_BOOT_BAD_MODULE: {
    retryable: false,
    summary:
      'A module was added twice or after the start, lacks a handler of its contract, has a hook that nothing calls, or copies a dynamic setting.',
  },
  SETTEE_BOOT_MISSING_DEPENDENCY: {
    retryable: false,
    summary: 'A module depends on a module that is not in the application.',
  },
  SETTEE_BOOT_DEPENDENCY_CYCLE: {
    retryable: false,
    summary: 'Modules depend on each other in a cycle.',
  },
  SETTEE_BOOT_START_TIMEOUT: {
    retryable: false,
    summary: 'A module did not start or open within its time limit.',
  },
  SETTEE_BOOT_START_FAILED: { retryable: false, summary: 'A resource failed to start.' },
  SETTEE_BOOT_START_ABORTED: {
    retryable: false,
    summary: 'The application was stopped before it had started.',
  },
  SETTEE_BOOT_NOT_READY: { retryable: false, summary: 'A required readiness check failed.' },
  SETTEE_BOOT_FORGOTTEN_STATE: {
    retryable: false,
    summary: 'The journal holds state of a module that does not run here.',
  },
  SETTEE_BOOT_UPGRADE_PENDING: {
    retryable: false,
    summary:
      'A feature needs a higher format version, or the version cannot rise before all nodes are upgraded.',
  },
  SETTEE_BOOT_DISPLACED: {
    retryable: true,
    summary: 'Another instance has taken over the embedded control plane, and continues its work.',
  },
  SETTEE_BOOT_CONTROL_PLANE_UNREACHABLE: {
    retryable: true,
    summary: 'No address of SETTEE_URL answers.',
  },
  SETTEE_BOOT_OTHER_INSTALLATION: {
    retryable: true,
    summary:
      'The control plane is not the installation that this application has worked with, so nothing was sent to it.',
  },
  SETTEE_BOOT_NOT_AWAITED: {
    retryable: false,
    summary:
      'A request in a global transaction was answered while some of its work was still running.',
  },
  SETTEE_HTTP_NOT_FOUND: {
    retryable: false,
    summary: 'The requested item or route does not exist.',
  },
  SETTEE_HTTP_BAD_REQUEST: {
    retryable: false,
    summary: 'The request or one of its fields is malformed.',
  },
  SETTEE_HTTP_METHOD_NOT_ALLOWED: {
    retryable: false,
    summary: 'The address exists, but not for this method.',
  },
  SETTEE_HTTP_FORBIDDEN: {
    retryable: false,
    summary:
      'The request used a foreign host name, came from another site, or lacks the required role.',
  },
  SETTEE_HTTP_UNAUTHORIZED: {
    retryable: false,
    summary: 'The request came without the token, or with a wrong one.',
  },
  SETTEE_HTTP_LOGIN_NEEDED: {
    retryable: false,
    summary: 'The request needs a user who is logged in.',
  },
  SETTEE_HTTP_TOO_MANY_ATTEMPTS: {
    retryable: true,
    summary: 'Too many logins with a wrong password were attempted.',
  },
  SETTEE_HTTP_TOKEN_NEEDED: {
    retryable: false,
    summary: 'The HTTP API would be reachable from other machines without a token.',
  },
  SETTEE_HTTP_CHANGED: {
    retryable: false,
    summary: 'The subject of an action differs from the values in "ifMatch"; nothing was done.',
  },
  SETTEE_HTTP_ALREADY_DONE: {
    retryable: false,
    summary: 'A request with this id was already accepted, and its response is no longer known.',
  },
  SETTEE_HTTP_TOO_MANY_STREAMS: {
    retryable: true,
    summary: 'More event streams are open than the server allows.',
  },
  SETTEE_HTTP_UNAVAILABLE: {
    retryable: true,
    summary: 'The process is stopping, or no node leads; nothing was done.',
  },
  SETTEE_HTTP_UNANSWERED: {
    retryable: false,
    summary:
      'A change was forwarded to the leader, which did not answer; it may have taken effect.',
  },
  SETTEE_HTTP_TIMEOUT: {
    retryable: false,
    summary: 'A request to a public API was not handled in time; it may have taken effect.',
  },
  SETTEE_HTTP_INTERNAL: {
    retryable: false,
    summary: 'The server failed unexpectedly; its log has the cause.',
  },
} as const

/**
 * Creates the errors of {@link bootErrors}. The handlers of modules also throw the `SETTEE_HTTP_…`
 * codes.
 */
export const bootError: ErrorFactory<keyof typeof bootErrors> = defineErrors(bootErrors)

export function badOption(message: string): SetteeError {
  return bootError('SETTEE_BOOT_BAD_OPTION', message)
}
