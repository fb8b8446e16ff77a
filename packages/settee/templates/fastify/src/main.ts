import { app } from './app.ts'
import { buildServer } from './server.ts'

const { PORT = '3000', HOST = '127.0.0.1' } = process.env

// The plugin starts the Settee application, and stops it when the server closes.
const server = await buildServer({ app })
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void server.close())
console.log(`Listening on ${await server.listen({ port: Number(PORT), host: HOST })}`)
