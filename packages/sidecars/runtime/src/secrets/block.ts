/** The secrets API of Dapr and Layotto, whose messages are the same. */
import { message, text } from '@settee/protobuf/internal/schema'
import { unary } from '../api/grpc-method.ts'
import { jsonResponse, readMetadata } from '../api/http-route.ts'
import { createIgnorer, refuseMetadata, type Ignore } from '../api/request-metadata.ts'
import { ComponentMap } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import { runtimeError } from '../errors.ts'
import { apiMessage, daprService, layottoService, mapOf, stringMap } from '../protocol/fields.ts'
import type { BlockHost } from '../block-host.ts'
import type { SecretsBlock } from './interface.ts'
import { allows, readScopes, type SecretScope } from './scopes.ts'
import { openSecretStore, type SecretStore, type SecretValues } from './stores.ts'

const getRequest = apiMessage({ storeName: [1, text], key: [2, text], metadata: [3, stringMap] })
const getResponse = apiMessage({ data: [1, stringMap] })
const bulkRequest = apiMessage({ storeName: [1, text], metadata: [2, stringMap] })
const bulkResponse = apiMessage({ data: [1, mapOf(message({ secrets: [1, stringMap] }))] })

type Metadata = Readonly<Record<string, string>>

class Secrets {
  readonly #stores: ComponentMap<{ secrets: SecretStore; isEnvironment: boolean }>
  readonly #scopes: readonly SecretScope[]
  readonly #ignore: Ignore

  constructor({ config, ctx }: BlockHost) {
    const { warn } = ctx.log
    const open = (component: Component) => ({
      secrets: openSecretStore(component, ctx.env, warn),
      isEnvironment: component.type === 'local.env',
    })
    this.#stores = new ComponentMap(config.components, 'secretstores', open, warn)
    this.#ignore = createIgnorer(warn, 'a secret store')
    this.#scopes = readScopes(config.resources)
    for (const { storeName } of this.#scopes.filter((one) => !this.#stores.has(one.storeName)))
      ctx.log.warn(
        `secrets.scopes names "${storeName}", which is no secret store of this application`,
      )
  }

  get(storeName: string, name: string, metadata: Metadata): SecretValues {
    const { secrets, isEnvironment } = this.#find(storeName, metadata)
    const what = `the secret ${JSON.stringify(name.slice(0, 200))} of "${storeName}"`
    if (!this.#isAllowed(storeName, name)) {
      const details = { daprCode: 'ERR_PERMISSION_DENIED' }
      throw runtimeError('SETTEE_RUNTIME_FORBIDDEN', `secrets.scopes denies ${what}`, { details })
    }
    // Dapr returns an empty value for a missing variable, and status 500 for other missing secrets.
    const values = secrets.get(name) ?? (isEnvironment ? { [name]: '' } : undefined)
    if (values !== undefined) return values
    throw runtimeError('SETTEE_RUNTIME_NOT_FOUND', `${what} is not found`, { status: 500 })
  }

  list(storeName: string, metadata: Metadata): readonly (readonly [string, SecretValues])[] {
    const { secrets } = this.#find(storeName, metadata)
    return [...secrets].filter(([name]) => this.#isAllowed(storeName, name))
  }

  #isAllowed(storeName: string, name: string): boolean {
    return this.#scopes.every((scope) => scope.storeName !== storeName || allows(scope, name))
  }

  #find(storeName: string, metadata: Metadata) {
    for (const [name, value] of Object.entries(metadata)) {
      // The caller would take the current value for an older one.
      if (name.startsWith('version_')) refuseMetadata({ [name]: value }, 'a secret store')
      this.#ignore('metadata', name)
    }
    if (this.#stores.has(storeName)) return this.#stores.get(storeName, 'ERR_SECRET_GET', 500)
    const [status, daprCode, grpcStatus] =
      this.#stores.values.length === 0
        ? [500, 'ERR_SECRET_STORES_NOT_CONFIGURED', 'FAILED_PRECONDITION']
        : [401, 'ERR_SECRET_STORE_NOT_FOUND', 'INVALID_ARGUMENT']
    throw runtimeError(
      'SETTEE_RUNTIME_NO_COMPONENT',
      `this application has no secret store ${JSON.stringify(storeName.slice(0, 200))}; check the name and the scopes of the component`,
      { status, details: { daprCode, grpcStatus } },
    )
  }
}

export function createSecretsBlock(runtime: BlockHost): SecretsBlock {
  const secrets = new Secrets(runtime)
  const getOne = unary(getRequest, getResponse, ({ storeName, key, metadata }) => ({
    data: secrets.get(storeName, key, metadata),
  }))
  const getAll = unary(bulkRequest, bulkResponse, ({ storeName, metadata }) => ({
    data: Object.fromEntries(
      secrets.list(storeName, metadata).map(([name, values]) => [name, { secrets: values }]),
    ),
  }))
  return {
    get: (storeName, name) => secrets.get(storeName, name, {}),
    httpRoutes: [
      {
        methods: 'GET',
        path: '/secrets/:store/:key*',
        errorCode: 'ERR_SECRET_GET',
        handle(request) {
          const { store = '', key = '' } = request.params
          const metadata = readMetadata(request)
          if (key !== 'bulk') return jsonResponse(secrets.get(store, key, metadata))
          return jsonResponse(Object.fromEntries(secrets.list(store, metadata)))
        },
      },
    ],
    grpcMethods: {
      [`${daprService}/GetSecret`]: getOne,
      [`${daprService}/GetBulkSecret`]: getAll,
      [`${layottoService}/GetSecret`]: getOne,
      [`${layottoService}/GetBulkSecret`]: getAll,
    },
  }
}
