import type { FastifyInstance } from 'fastify'
import { resourceOf, workflows } from 'settee'
import { checkout, type Order } from './checkout.ts'
import { database } from './database.ts'

const idSchema = { type: 'string', pattern: '^[\\w-]{1,60}$' }
const orderSchema = {
  type: 'object',
  required: ['id', 'cents', 'card'],
  additionalProperties: false,
  properties: {
    id: idSchema,
    cents: { type: 'integer', minimum: 1, maximum: 100_000_000 },
    card: { type: 'string', maxLength: 100 },
  },
}

export async function orderRoutes(fastify: FastifyInstance): Promise<void> {
  const { pool } = resourceOf(fastify.settee, database)
  const { start } = workflows(fastify.settee)

  // The caller chooses the id, so it can repeat a request that has failed or got no answer.
  fastify.post<{ Body: Order }>(
    '/orders',
    { schema: { body: orderSchema } },
    async ({ body: order }, reply) => {
      // Settee forgets the ids of workflows that ended long ago, but the table does not.
      const { rowCount } = await pool.query('SELECT FROM orders WHERE id = $1', [order.id])
      if (rowCount === 0) await start(checkout, order, { id: order.id })
      return reply.code(202).send({ id: order.id })
    },
  )

  fastify.get<{ Params: { id: string } }>(
    '/orders/:id',
    { schema: { params: { type: 'object', properties: { id: idSchema } } } },
    async ({ params }, reply) => {
      const { rows } = await pool.query('SELECT * FROM orders WHERE id = $1', [params.id])
      return rows[0] ?? reply.code(404).send({ error: 'no such order is stored yet' })
    },
  )
}
