/** A thread of `npm run sim -- tx`: runs the seeds it is given, one after the other. */
import { workerData } from 'node:worker_threads'
import { serveSeeds } from '@settee/sim/seed-run'
import { loadSimulation } from './load-core.ts'
import { planSeed } from './plan.ts'

const { mutant } = workerData as { readonly mutant: string | undefined }
const simulate = await loadSimulation(mutant)

serveSeeds((seed) => simulate(planSeed(seed)))
