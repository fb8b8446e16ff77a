/** Gives a client that signs in on its connection an upstream connection of its own. */
import type { Http2Session } from 'node:http2'
import { credentialHeaders, namesConnectionScheme } from '../core/sign-in.ts'
import { findTargetAmong, type Placement } from '../proxy/placement.ts'
import type { Route } from '../proxy/route.ts'
import type { Cluster } from '../upstream/cluster.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import type { Upstream } from '../upstream/upstream.ts'
import { poolOf, type Http2Pool } from './pool.ts'
import { Http2Request } from './request.ts'

interface Binding extends Placement {
  readonly pool: Http2Pool
}

const bindingsBySession = new WeakMap<Http2Session, Binding[]>()

export abstract class BindableRequest extends Http2Request {
  protected abstract readonly clientSession: Http2Session
  /** That of the attempt which is starting. */
  #binding: Binding | undefined

  /** Whether it carries a step of a sign-in that belongs to the connection. */
  protected signsIn(): boolean {
    for (const name of credentialHeaders) if (namesConnectionScheme(this.header(name))) return true
    return false
  }

  protected override findBoundUpstream({ config }: Route): Upstream | undefined {
    const bindings = listBindings(this.clientSession)
    return bindings && findTargetAmong(bindings, config)
  }

  protected override findBoundCandidate(
    cluster: Cluster,
    tagKey: string,
  ): Placement['candidate'] | undefined {
    this.#binding = listBindings(this.clientSession)?.find(
      (one) => one.cluster === cluster && one.tagKey === tagKey,
    )
    return this.#binding?.candidate
  }

  protected choosePool(endpoint: Endpoint): Http2Pool {
    if (this.#binding !== undefined) return this.#binding.pool
    if (!this.signsIn()) return poolOf(endpoint)
    const session = this.clientSession
    const pool = poolOf(endpoint).createPrivatePool(session)
    bindingsBySession.set(session, [...(listBindings(session) ?? []), { ...this.placement, pool }])
    return pool
  }
}

/** A binding ends with its connection. The server then asks the client to sign in again. */
function listBindings(session: Http2Session): Binding[] | undefined {
  return bindingsBySession
    .get(session)
    ?.filter(({ pool }) => pool.hasUsableConnection && !pool.endpoint.isRetired)
}
