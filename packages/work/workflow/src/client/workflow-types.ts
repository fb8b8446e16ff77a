/** The public types of a workflow's definition. */
import type { AppContext, FromContext } from '@settee/boot/internal'
import type { StandardSchema } from '@settee/kit/internal'

/** A workflow definition, created by `defineWorkflow`. */
export interface Workflow<Input = never, Result = unknown> {
  readonly name: string
  readonly version: string
  /** The workflow's function. Only Settee calls it. */
  readonly run: (flow: never, input: Input) => Promise<Result>
  readonly usesOf: (ctx: AppContext) => unknown
  readonly schema: StandardSchema<unknown> | undefined
}

/** Options of `defineWorkflow`. */
export interface WorkflowOptions<Input = unknown, Uses = undefined> {
  /**
   * A workflow finishes in the version in which it started, so keep the old version deployed until
   * then. For a small change, keep the version and use `flow.patched`. Default 1.
   */
  readonly version?: number | string
  /**
   * Creates `step.uses`, such as clients and pools, in the application that orchestrates the
   * workflow: `fromContext((ctx) => …)`.
   */
  readonly using?: FromContext<Uses>
  /** Validates the input at the start, also if an operator starts the workflow. */
  readonly schema?: StandardSchema<Input>
}
