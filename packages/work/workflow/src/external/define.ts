/** The client's reference to an external workflow. */
import type { InternalWorkflow, Workflow } from '../client/workflow-types.ts'
import { badOption } from '../errors.ts'
import { externalPrefix } from './format.ts'

/**
 * Names a workflow that an application runs with a Dapr SDK, so that `workflows(ctx)` can start,
 * signal and await it, and `flow.child` can run it. Inputs and events must be plain JSON. In a
 * result, an integer that a number cannot hold exactly is a BigInt.
 *
 * ```ts
 * const review = daprWorkflow<Claim, Verdict>('claims', 'review_claim')
 * await start(review, claim, { id: claim.id })
 * ```
 *
 * @param appId the `--app-id` of the application. All its workflows share one set of ids.
 * @throws SETTEE_WORKFLOW_BAD_OPTION.
 */
export function daprWorkflow<Input = void, Result = unknown>(
  appId: string,
  name: string,
): Workflow<Input, Result> {
  if (
    typeof appId !== 'string' ||
    !/^[\w-]{1,63}$/.test(appId) ||
    typeof name !== 'string' ||
    name === ''
  )
    throw badOption('daprWorkflow() needs an app id and the name of a workflow')
  const refuse = (): never => {
    throw badOption(`only the application "${appId}" can run the Dapr workflow "${name}"`)
  }
  const code = { run: refuse, usesOf: refuse, toModule: refuse }
  const workflow: InternalWorkflow<Input, Result> = {
    name: externalPrefix + appId,
    version: '1',
    externalName: name,
    schema: undefined,
    ...code,
  }
  return workflow
}
