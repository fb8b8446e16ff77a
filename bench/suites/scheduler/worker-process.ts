/** Settee's benchmark worker. Unlike the defaults, its limits allow 1,000 concurrent runs. */
import { quantilesOf, reportReady } from '@settee/bench'
import { createApp, schedule } from 'settee'

let count = 0
const delaysMs = { mass: [] as number[], beside: [] as number[] }
const takenDelaysMs: number[][] = []
const options = { workerConcurrency: 1024 }
const app = createApp({ name: 'bench' }).use(
  schedule('call', options, () => {
    count++
  }),
)
for (const [name, delays] of Object.entries(delaysMs)) {
  // The clock truncates to whole ms, so this rounds up.
  app.use(
    schedule(name, options, (run) => void delays.push(Date.now() + 1 - run.scheduledAt.getTime())),
  )
}
await app.start({ argv: [...process.argv.slice(2), '--job.concurrency=2048'] })
reportReady(null, {
  count: () => count,
  countOf: (name: keyof typeof delaysMs) => delaysMs[name].length,
  takeDelays(name: keyof typeof delaysMs) {
    takenDelaysMs.push(delaysMs[name].splice(0))
    return quantilesOf(Float64Array.from(takenDelaysMs.at(-1)!))
  },
  /** Covers all delays since its previous call. */
  takeTotalDelays: () =>
    quantilesOf(Float64Array.from([...takenDelaysMs.splice(0), delaysMs.mass.splice(0)].flat())),
})
