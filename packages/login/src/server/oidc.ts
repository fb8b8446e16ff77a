/**
 * OpenID Connect: the code flow with PKCE, state and nonce. All three follow from one random seed in
 * a cookie of the browser, so any node can end a login, and strangers make us remember nothing.
 */
import { hash } from 'node:crypto'
import { isLoopback } from '@settee/wire'
import * as client from 'openid-client'
import { personRoles, type PersonRole } from '../api.ts'
import { loginError } from '../errors.ts'
import type { LoginSettings } from '../settings.ts'

type Claims = Readonly<Record<string, unknown>>

const timeoutSeconds = 10

export class Provider {
  /** Of the console, with a slash at its end. */
  readonly homeUrl: string
  readonly #config: LoginSettings
  readonly #issuer: URL
  #discovery: Promise<client.Configuration> | undefined

  /** @throws SETTEE_LOGIN_BAD_OPTION. */
  constructor(config: LoginSettings) {
    this.#config = config
    this.#issuer = readUrl(config, 'oidc-issuer')
    this.homeUrl = readUrl(config, 'url').href.replace(/\/?$/, '/')
  }

  /** Where the browser has to go. */
  async begin(seed: string): Promise<string> {
    const { expectedState, expectedNonce, pkceCodeVerifier } = checksOf(seed)
    return client.buildAuthorizationUrl(await this.#discover(), {
      redirect_uri: `${this.homeUrl}api/login/callback`,
      scope: this.#config['oidc-scope'],
      state: expectedState,
      nonce: expectedNonce,
      code_challenge: await client.calculatePKCECodeChallenge(pkceCodeVerifier),
      code_challenge_method: 'S256',
    }).href
  }

  /**
   * Who has come back with `query`.
   * @throws SETTEE_LOGIN_NO_ROLE, and whatever `openid-client` finds wrong.
   */
  async finish(seed: string, query: string): Promise<{ name: string; role: PersonRole }> {
    const { 'oidc-name-claim': nameClaim, 'oidc-role-claim': roleClaim } = this.#config
    const server = await this.#discover()
    const url = new URL(`api/login/callback${query}`, this.homeUrl)
    const tokens = await client.authorizationCodeGrant(server, url, checksOf(seed))
    const signed = tokens.claims()!
    const lacks = [nameClaim, roleClaim].some((claim) => readClaim(signed, claim) === undefined)
    const asks = lacks && server.serverMetadata().userinfo_endpoint !== undefined
    const claims: Claims = {
      ...(asks && (await client.fetchUserInfo(server, tokens.access_token, signed.sub))),
      ...signed,
    }
    const said = readClaim(claims, nameClaim)
    const isProved = nameClaim !== 'email' || claims['email_verified'] === true
    const isName = typeof said === 'string' && /^\P{C}{1,255}$/u.test(said)
    // No local user has a colon, so nobody passes for one.
    const name = `oidc:${isName && isProved ? said : signed.sub}`
    const values = new Set([readClaim(claims, roleClaim)].flat())
    values.delete('')
    const role = personRoles.findLast((one) =>
      this.#config[`oidc-${one}`].split(',').some((value) => values.has(value.trim())),
    )
    if (role !== undefined) return { name, role }
    throw loginError('SETTEE_LOGIN_NO_ROLE', `the claim ${roleClaim} gives ${name} no role`)
  }

  /** At first use, and again after a failure: a provider that is away holds up no start. */
  #discover(): Promise<client.Configuration> {
    const { 'oidc-client-id': id, 'oidc-client-secret': secret } = this.#config
    const proof = secret.isEmpty ? client.None() : client.ClientSecretBasic(secret.reveal())
    const execute = [client.enableNonRepudiationChecks]
    if (this.#issuer.protocol === 'http:') execute.push(client.allowInsecureRequests)
    return (this.#discovery ??= client
      .discovery(this.#issuer, id, undefined, proof, { execute, timeout: timeoutSeconds })
      .catch((error: unknown) => {
        this.#discovery = undefined
        throw error
      }))
  }
}

function checksOf(seed: string) {
  const derive = (purpose: string): string => hash('sha256', `${purpose} ${seed}`, 'base64url')
  return {
    expectedState: derive('state'),
    expectedNonce: derive('nonce'),
    pkceCodeVerifier: derive('verifier'),
  }
}

/** By its whole name first: some are addresses, with dots of their own. */
function readClaim(claims: Claims, path: string): unknown {
  return (
    claims[path] ??
    path.split('.').reduce<unknown>((at, key) => (at as Claims | undefined)?.[key], claims)
  )
}

function readUrl(config: LoginSettings, key: 'url' | 'oidc-issuer'): URL {
  const url = URL.parse(config[key])
  if (url?.protocol === 'https:') return url
  if (url?.protocol === 'http:' && isLoopback(url.hostname.replaceAll(/[[\]]/g, ''))) return url
  throw loginError(
    'SETTEE_LOGIN_BAD_OPTION',
    `OpenID Connect needs --login.${key} as https://…; http is for loopback alone`,
  )
}
