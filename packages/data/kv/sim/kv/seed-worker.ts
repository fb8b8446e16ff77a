/** A thread of `npm run sim -- kv`. */
import { workerData } from 'node:worker_threads'
import { serveSeeds } from '@settee/sim/seed-run'
import { loadSimulation } from './mutants.ts'

// Stack traces are costly, and the main thread runs a failed seed again with them.
Error.stackTraceLimit = 0
serveSeeds(await loadSimulation((workerData as { readonly mutant?: string }).mutant))
