/** The output bindings of an application, by name. */
import { messageOf } from '@settee/kit/internal'
import type { BlockHost } from '../block-host.ts'
import { describeComponent, describeUnusable } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import type { Policy } from '../resiliency/policy.ts'
import { Metadata } from '../state/components.ts'
import { checkBindingMetadata, hasDirection } from './component.ts'
import { HttpBinding, httpMetadataNames } from './http-binding.ts'
import { bindingFailure } from './output.ts'
import type { BindingRequest, BindingResponse, OutputBinding } from './output.ts'
import { PostgresBinding, postgresMetadataNames } from './postgres-binding.ts'

export class Outputs {
  readonly #runtime: BlockHost
  readonly #bindings = new Map<string, { binding: OutputBinding; policy: Policy }>()
  /** Why a binding cannot be invoked. That does not stop the start, because it may be unused. */
  readonly #problems = new Map<string, string>()

  constructor(runtime: BlockHost, components: readonly Component[]) {
    this.#runtime = runtime
    for (const { name, type, problem } of runtime.config.components)
      if (problem !== undefined && type.startsWith('bindings.')) this.#problems.set(name, problem)
    for (const component of components) {
      if (component.type === 'cron' || !hasDirection(component, 'output')) {
        this.#problems.set(component.name, 'it is only an input binding')
        continue
      }
      try {
        const policy = runtime.resiliency.forComponent(component.name, 'Binding', 'Outbound')
        this.#bindings.set(component.name, { binding: this.#create(component), policy })
      } catch (error) {
        this.#problems.set(component.name, messageOf(error))
        runtime.ctx.log.warn(
          describeUnusable(`${describeComponent(component)}: ${messageOf(error)}`),
        )
      }
    }
  }

  /** @throws SETTEE_RUNTIME_BINDING_FAILED, SETTEE_RUNTIME_BAD_REQUEST. */
  async invoke(
    name: string,
    request: BindingRequest,
    signal: AbortSignal,
  ): Promise<BindingResponse | undefined> {
    const output = this.#bindings.get(name)
    if (output === undefined) {
      const reason = this.#problems.get(name) ?? 'it is not found; declare it in --resources-path'
      throw bindingFailure(name.slice(0, 200), reason)
    }
    const { binding, policy } = output
    if (!binding.operations.includes(request.operation)) {
      throw bindingFailure(
        name,
        `it has no operation ${JSON.stringify(request.operation.slice(0, 100))}; use one of ${binding.operations.join(', ')}`,
      )
    }
    return policy.run((attempt) =>
      binding.invoke(request, attempt.signal ? AbortSignal.any([signal, attempt.signal]) : signal),
    )
  }

  async close(): Promise<void> {
    await Promise.all(this.#bindings.values().map(({ binding }) => binding.close()))
  }

  #create(component: Component): OutputBinding {
    const { ctx, config } = this.#runtime
    const metadata = new Metadata(component)
    if (component.type === 'http') {
      checkBindingMetadata(ctx.log, component, httpMetadataNames)
      return new HttpBinding(metadata, ctx.clock)
    }
    checkBindingMetadata(ctx.log, component, postgresMetadataNames)
    return new PostgresBinding(metadata, ctx.clock, config.limits.maxBodyBytes)
  }
}
