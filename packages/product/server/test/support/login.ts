/** A control plane with a login, an HTTP client for it, and a real OpenID Connect provider. */
import { generateKeyPairSync, sign } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo, Server } from 'node:net'
import { join } from 'node:path'
import type { RunningApp } from '@settee/boot'
import { ask, type Answer } from '@settee/test-support/http-client'
import { listenerAddressOf, startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { connectTo, startRelay } from '@settee/test-support/relay'
import { createControlPlane } from '../../src/index.ts'

export const adminPassword = 'the first way in'
export const urlOf = (app: RunningApp): string => listenerAddressOf(app)
export const cookiesOf = ({ headers }: Answer): string =>
  (headers['set-cookie'] ?? []).map((one) => one.split(';')[0]).join('; ')

export class Visitor {
  url: string
  headers: Record<string, string>

  constructor(url: string, headers = {}) {
    this.url = url
    this.headers = headers
  }
  /** @param path below `/api/`. */
  ask(path: string, body?: object, method = body ? 'POST' : 'GET'): Promise<Answer> {
    const text = body ? JSON.stringify(body) : ''
    const headers = {
      'content-type': 'application/json',
      'content-length': `${Buffer.byteLength(text)}`,
      ...this.headers,
    }
    return ask(this.url, `/api/${path}`, { method, headers, body: text })
  }
  async status(path = 'v1/system/incidents', body?: object): Promise<number> {
    return (await this.ask(path, body)).status
  }
  async logIn(name = 'admin', password = adminPassword): Promise<Visitor> {
    const answer = await this.ask('login/cookie', { name, password })
    if (answer.status !== 200) throw new Error(answer.text)
    return new Visitor(this.url, { cookie: cookiesOf(answer) })
  }
  /** Adds a user, and logs in as that user. */
  async add(name: string, role: string): Promise<Visitor & { readonly password: string }> {
    const { password } = (await this.ask(`v1/login/users/${name}/add`, { role })).json<{
      password: string
    }>()
    return Object.assign(await new Visitor(this.url).logIn(name, password), { password })
  }
}

export function loginSettings(stack: AsyncDisposableStack) {
  const file = join(createTemporaryFolder(stack), 'password')
  writeFileSync(file, `${adminPassword}\n`)
  return {
    token: 'of-services',
    'log.level': 'off',
    'login.enabled': 'true',
    'login.admin-password-file': file,
  }
}

async function listen(stack: AsyncDisposableStack, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  stack.defer(() => void server.close())
  return (server.address() as AddressInfo).port
}

/**
 * To a browser the provider is another site. The user `ada-admin` is in the group `settee-admin`.
 */
export async function startWithProvider(stack: AsyncDisposableStack) {
  const { Provider } = await import('oidc-provider')
  // The provider needs the console's address before the console has a port.
  const balancer = await startRelay(stack, () => connectTo(urlOf(plane)))
  const url = `http://localhost:${balancer.port}`
  const server = createServer()
  const issuer = `http://127.0.0.1:${await listen(stack, server)}`
  stack.defer(() => server.closeAllConnections())
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: 'settee',
        client_secret: 'shared',
        redirect_uris: [`${url}/api/login/callback`],
      },
    ],
    jwks: { keys: [privateKey.export({ format: 'jwk' })] },
    pkce: { required: () => true },
    features: { devInteractions: { enabled: false } },
    ttl: { Interaction: 600, Session: 600, Grant: 600, AccessToken: 600, IdToken: 600 },
    claims: { email: ['email', 'email_verified'], profile: ['groups'] },
    findAccount: (_context, sub) => ({
      accountId: sub,
      claims: () => ({
        sub,
        email: 'ada@example.com',
        email_verified: sub.startsWith('ada'),
        groups: ['staff', `settee-${sub.split('-')[1]}`],
      }),
    }),
  })
  const forgery = { claims: {}, isSigned: true }
  provider.use(async (context, next) => {
    if (context.path.startsWith('/interaction/')) {
      const accountId = context.query['who']
      context.body = '<link rel="icon" href="data:,"><form><input name="who"></form>'
      if (typeof accountId !== 'string') return
      const grant = new provider.Grant({ accountId, clientId: 'settee' })
      grant.addOIDCScope('openid email profile')
      const result = { login: { accountId }, consent: { grantId: await grant.save() } }
      return context.redirect(await provider.interactionResult(context.req, context.res, result))
    }
    await next()
    const body = context.body as { id_token?: string } | undefined
    if (body?.id_token === undefined) return
    const [head, logged, signature] = body.id_token.split('.')
    const claims = {
      ...JSON.parse(Buffer.from(logged!, 'base64url').toString()),
      ...forgery.claims,
    }
    const text = `${head}.${Buffer.from(JSON.stringify(claims)).toString('base64url')}`
    body.id_token = `${text}.${forgery.isSigned ? sign('sha256', Buffer.from(text), privateKey).toString('base64url') : signature}`
  })
  const serve = provider.callback()
  server.on('request', (request, response) => void serve(request, response))
  const plane = await startControlPlane(stack, createControlPlane(), {
    settings: {
      ...loginSettings(stack),
      'login.url': url,
      'login.oidc-issuer': issuer,
      'login.oidc-client-secret': 'shared',
    },
  })
  return { url, issuer, forgery }
}
