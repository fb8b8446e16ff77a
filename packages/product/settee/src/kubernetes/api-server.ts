/** The three calls to the API server of Kubernetes that an upgrade needs. */
import { join } from 'node:path'
import { cliError } from '@settee/boot/internal/cli'
import { readTextFile } from '@settee/kit/internal'
import { requestText } from './request-text.ts'

export interface StatefulSet {
  readonly metadata: { readonly generation: number }
  readonly spec: { readonly replicas: number; readonly serviceName: string }
  readonly status?: { readonly observedGeneration?: number; readonly updateRevision?: string }
}

export interface Pod {
  readonly metadata: {
    readonly labels?: Readonly<Record<string, string>>
    readonly deletionTimestamp?: string
  }
  readonly spec: {
    readonly containers: readonly {
      readonly name: string
      readonly ports?: readonly { readonly name?: string; readonly containerPort: number }[]
    }[]
  }
  readonly status?: {
    readonly podIP?: string
    readonly conditions?: readonly { type: string; status: string; message?: string }[]
    readonly containerStatuses?: readonly {
      readonly name: string
      readonly state?: {
        readonly running?: object
        readonly waiting?: { readonly reason?: string }
        readonly terminated?: { readonly reason?: string }
      }
    }[]
  }
}

export interface ApiServerOptions {
  readonly host: string
  readonly port: number
  /** The folder of the service account, with the files `token`, `ca.crt` and `namespace`. */
  readonly accountFolder: string
}

export class ApiServer {
  readonly namespace: string
  readonly #options: ApiServerOptions

  constructor(options: ApiServerOptions) {
    this.#options = options
    this.namespace = readTextFile(join(options.accountFolder, 'namespace')).trim()
  }

  findStatefulSet(name: string): Promise<StatefulSet | undefined> {
    return this.#call('GET', `/apis/apps/v1/namespaces/${this.namespace}/statefulsets/${name}`)
  }

  findPod(name: string): Promise<Pod | undefined> {
    return this.#call('GET', `/api/v1/namespaces/${this.namespace}/pods/${name}`)
  }

  async deletePod(name: string): Promise<void> {
    await this.#call('DELETE', `/api/v1/namespaces/${this.namespace}/pods/${name}`)
  }

  /** Resolves to undefined if the object does not exist. */
  async #call<Result>(method: string, path: string): Promise<Result | undefined> {
    const { host, port, accountFolder } = this.#options
    const ca = readTextFile(join(accountFolder, 'ca.crt'))
    // The kubelet replaces the token before it expires.
    const token = readTextFile(join(accountFolder, 'token')).trim()
    const { status, body } = await requestText({ host, port, method, path, ca }, token)
    if (status === 404) return undefined
    if (status < 300) return JSON.parse(body) as Result
    throw cliError('SETTEE_CLI_REFUSED', `Kubernetes answers ${method} ${path} with ${status}`)
  }
}
