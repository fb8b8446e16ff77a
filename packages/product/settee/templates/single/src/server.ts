import Fastify, { type FastifyInstance } from 'fastify'
import { setteeFastify, type SetteeFastifyOptions } from 'settee/http/fastify'
import { protectConsole } from './console.ts'
import { orderRoutes } from './orders.ts'

export async function buildServer(settee: SetteeFastifyOptions): Promise<FastifyInstance> {
  // A start waits for the previous instance to hand over, which can exceed Fastify's 10 s.
  const fastify = Fastify({ logger: { level: 'warn' }, pluginTimeout: 0 })
  await fastify.register(setteeFastify, {
    ...settee,
    // Serves /actuator/readiness and /actuator/health/liveness.
    actuator: true,
    console: protectConsole(fastify),
  })
  try {
    // Add your routes and plugins here.
    await fastify.register(orderRoutes)
  } catch (error) {
    // Gives the work back, so that the previous instance need not wait for a timeout.
    await fastify.close()
    throw error
  }
  return fastify
}
