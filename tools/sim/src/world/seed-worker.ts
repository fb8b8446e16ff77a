/** A thread of `runSimulation`. */
import { workerData } from 'node:worker_threads'
import { loaderOf } from './load-simulation.ts'
import { serveSeeds, type SimulationRunOptions } from './seed-run.ts'

const { url, mutant, omitsStackTraces } = workerData as SimulationRunOptions
if (omitsStackTraces) Error.stackTraceLimit = 0
serveSeeds(await loaderOf(url)(mutant))
