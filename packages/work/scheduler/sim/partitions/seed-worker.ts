/** A thread of `npm run sim -- partitions`. */
import { workerData } from 'node:worker_threads'
import { serveSeeds } from '@settee/sim/seed-run'
import { loadSimulation } from './mutants.ts'

serveSeeds(await loadSimulation((workerData as { readonly mutant?: string }).mutant))
