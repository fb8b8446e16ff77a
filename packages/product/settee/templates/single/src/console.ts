/** Protects Settee's console with one password. Replace this with your application's own login. */
import { hash, timingSafeEqual } from 'node:crypto'
import type { FastifyInstance, FastifyRequest } from 'fastify'

const path = '/settee'

/** Returns the option `console` of Settee's plugin. */
export function protectConsole(fastify: FastifyInstance) {
  const password = process.env['CONSOLE_PASSWORD'] ?? ''
  // Nothing limits the attempts, so the password must be too long to guess.
  if (password.length < 20)
    throw new Error('CONSOLE_PASSWORD needs at least 20 characters; use "openssl rand -hex 16"')
  const expected = digest(`Basic ${Buffer.from(`admin:${password}`).toString('base64')}`)

  const authorize = ({ headers }: FastifyRequest) =>
    timingSafeEqual(digest(headers.authorization ?? ''), expected) &&
    ({ name: 'admin', role: 'admin' } as const)

  // Makes the browser ask for the password.
  fastify.addHook('onRequest', (request, reply, done) => {
    const { url } = request.routeOptions
    if ((url !== path && url !== `${path}/*`) || authorize(request)) return done()
    void reply.code(401).header('www-authenticate', 'Basic realm="Settee"').send()
  })
  return { path, authorize }
}

function digest(text: string): Buffer {
  return hash('sha256', text, 'buffer')
}
