/**
 * Reads the admin APIs of the other modules inside the control plane. A module that cannot be read
 * is recorded, so that a response never presents its data as absent.
 */
import { readDurably, type AppContext, type Shown } from '@settee/boot/internal'
import { configApi } from '@settee/config/internal/api'
import { connectedInstancesOf, type ConnectedInstance } from '@settee/config/internal/module'
import { guardApi } from '@settee/guard/internal/api'
import { messageOf, type AnyMethod, type RequestOf, type ResponseOf } from '@settee/kit/internal'
import { mqApi } from '@settee/mq/internal/api'
import { observeApi } from '@settee/observe/internal/api'
import { registryApi } from '@settee/registry/internal/api'
import { sagaApi } from '@settee/saga/internal/api'
import { jobApi } from '@settee/scheduler/internal/api'
import { workflowApi } from '@settee/workflow/internal/api'
import * as v from 'valibot'

const apis = {
  config: configApi.methods,
  guard: guardApi.methods,
  job: jobApi.methods,
  mq: mqApi.methods,
  observe: observeApi.methods,
  registry: registryApi.methods,
  saga: sagaApi.methods,
  workflow: workflowApi.methods,
}
type Apis = typeof apis
type MethodOf<Module extends keyof Apis, Name extends keyof Apis[Module]> = Extract<
  Apis[Module][Name],
  AnyMethod
>

/** The reads of one API request. */
export class Sources {
  readonly #ctx: AppContext
  readonly #problems = new Map<string, string>()

  constructor(ctx: AppContext) {
    this.#ctx = ctx
  }

  get unreadable(): readonly { readonly module: string; readonly message: string }[] {
    return Array.from(this.#problems, ([module, message]) => ({ module, message }))
  }

  get connectedInstances(): readonly ConnectedInstance[] {
    return connectedInstancesOf(this.#ctx)
  }

  /** Calls a read-only method. Resolves with null if it fails, or if the module does not run. */
  async read<Module extends keyof Apis, Name extends keyof Apis[Module] & string>(
    module: Module,
    name: Name,
    request: Partial<RequestOf<MethodOf<Module, Name>>> = {},
  ): Promise<Shown<ResponseOf<MethodOf<Module, Name>>> | null> {
    const running = this.#ctx.modules.find((one) => one.module.name === module && one.module.api)
    if (running === undefined) return null
    try {
      const { instance, leaderProxy } = running
      if (leaderProxy !== undefined) throw new Error('it is starting on a new leader')
      const { requestSchema } = apis[module][name] as AnyMethod
      const handler = instance.handlers![name] as (request: unknown, call: object) => Promise<never>
      const call = { by: '', why: '', describe() {} }
      const fields = v.parse(requestSchema as v.GenericSchema, request)
      const response = await readDurably(running, this.#ctx.clock, () => handler(fields, call))
      const { missingPartitions } = response as { readonly missingPartitions?: readonly number[] }
      if (missingPartitions?.length)
        this.#problems.set(module, `no answer from partition ${missingPartitions.join(', ')}`)
      return response
    } catch (error) {
      this.#problems.set(module, messageOf(error))
      return null
    }
  }
}
