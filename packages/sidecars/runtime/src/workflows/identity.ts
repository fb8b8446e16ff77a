/** Validates the application and the instance id that a request names. */
import { badRequest } from '../errors.ts'
import type { Identity } from './instance.ts'

const maxIdLength = 200

/** @param target the other application that the request is for, if any. */
export function identityOf(
  ownAppId: string,
  target: string | undefined,
  id: string,
  mayBeEmpty = false,
): Identity {
  if (target && !/^[\w-]{1,63}$/.test(target))
    throw badRequest(
      `${JSON.stringify(target.slice(0, 100))} is no app id`,
      'ERR_WORKFLOW_APP_ID_INVALID',
    )
  if (id === '' && !mayBeEmpty)
    throw badRequest('give the id of the workflow', 'ERR_INSTANCE_ID_PROVIDED_MISSING')
  if (id.length > maxIdLength)
    throw badRequest(
      `the id of a workflow must have at most ${maxIdLength} characters`,
      'ERR_INSTANCE_ID_TOO_LONG',
    )
  return { appId: target || ownAppId, id }
}
