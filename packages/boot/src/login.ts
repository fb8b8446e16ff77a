/** Who asks, and what they may. A port: `@settee/login` stands behind it. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { hasRole, type Role } from '@settee/kit/contract'
import { bootError } from './errors.ts'

/** Somebody who has proved who they are. */
export interface Caller {
  readonly name: string
  readonly role: Role
}

/** What the HTTP port needs of a login. */
export interface Login {
  /** The person behind a request; undefined for none. Cheap: open streams ask at each poll. */
  identify(request: IncomingMessage): Caller | undefined
  /** Serves all below `/api/login/`, to anybody. */
  answer(request: IncomingMessage, response: ServerResponse, url: URL): Promise<void>
}

/** @throws SETTEE_HTTP_LOGIN_NEEDED for who is no person, SETTEE_HTTP_FORBIDDEN for who is. */
export function checkRole(caller: Caller | undefined, least: Role): asserts caller is Caller {
  if (caller !== undefined && hasRole(caller.role, least)) return
  if (caller === undefined || caller.role === 'service') {
    throw bootError(
      'SETTEE_HTTP_LOGIN_NEEDED',
      'log in first: in the console, or with export SETTEE_TOKEN=$(settee login as NAME); the ' +
        'token of services is good for discovery and metrics only',
    )
  }
  const { name, role } = caller
  throw bootError(
    'SETTEE_HTTP_FORBIDDEN',
    `this needs the role ${least}, and ${name} has the role ${role}`,
  )
}
