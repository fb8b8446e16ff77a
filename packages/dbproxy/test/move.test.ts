/** Moves on PostgreSQL. */
import { after } from 'node:test'
import { startEstate } from './test-estate.ts'
import { testMoves } from './test-moves.ts'

const estate = await startEstate('postgres', { shardCount: 7 })
after(() => estate[Symbol.asyncDispose]())

await testMoves(estate)
