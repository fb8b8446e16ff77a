/** A pubsub component: which topics the application may use, and their names in the queue. */
import { checkMetadataNames, describeComponent } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import { runtimeError } from '../errors.ts'

/** A subscription's metadata can override these for one topic. */
export const consumerOptionNames = [
  'consumerID',
  'concurrency',
  'maxAttempts',
  'retryDelay',
  'initialOffset',
] as const

const scopeNames = ['publishingScopes', 'subscriptionScopes', 'allowedTopics', 'protectedTopics']

export class PubsubComponent {
  readonly name: string
  readonly metadata: ReadonlyMap<string, string>
  readonly #description: string
  readonly #allowedTopics: readonly string[]
  readonly #protectedTopics: readonly string[]
  readonly #scopes: Readonly<Record<'publish' | 'subscribe', readonly string[]>>

  /** @throws SETTEE_RUNTIME_BAD_OPTION. */
  constructor(component: Component, appId: string) {
    checkMetadataNames(component, [...consumerOptionNames, ...scopeNames])
    const split = (name: string, separator: string): string[] =>
      (component.metadata.get(name) ?? '').replaceAll(/\s/g, '').split(separator).filter(Boolean)
    // `shop=` gives one empty name, and so allows no topic.
    const scopeOf = (name: string): string[] =>
      split(name, ';')
        .filter((entry) => entry.startsWith(`${appId}=`))
        .flatMap((entry) => entry.slice(appId.length + 1).split(','))
    this.name = component.name
    this.metadata = component.metadata
    this.#description = describeComponent(component)
    this.#allowedTopics = split('allowedtopics', ',')
    this.#protectedTopics = split('protectedtopics', ',')
    this.#scopes = {
      publish: scopeOf('publishingscopes'),
      subscribe: scopeOf('subscriptionscopes'),
    }
  }

  /** @throws SETTEE_RUNTIME_FORBIDDEN. */
  checkAccess(operation: 'publish' | 'subscribe', topic: string): void {
    const scope = this.#scopes[operation]
    const isAllowed = this.#allowedTopics.length === 0 || this.#allowedTopics.includes(topic)
    const needsScope = scope.length > 0 || this.#protectedTopics.includes(topic)
    if (isAllowed && (!needsScope || scope.includes(topic))) return
    throw runtimeError(
      'SETTEE_RUNTIME_FORBIDDEN',
      `${this.#description} does not allow this application to ${operation} to topic ${JSON.stringify(topic.slice(0, 200))}; change its scopes`,
      { details: { daprCode: 'ERR_PUBSUB_FORBIDDEN' } },
    )
  }
}
