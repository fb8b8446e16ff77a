/** The code that Temporal's worker bundles for its sandbox. */
import { proxyActivities, proxyLocalActivities } from '@temporalio/workflow'

interface Activities {
  readonly step: (value: number) => Promise<number>
}

const options = { startToCloseTimeout: '10 s' } as const
const remote = proxyActivities<Activities>(options)
const local = proxyLocalActivities<Activities>(options)

export async function withActivities(input: number): Promise<number> {
  return remote.step(await remote.step(await remote.step(input)))
}

export async function withLocalActivities(input: number): Promise<number> {
  return local.step(await local.step(await local.step(input)))
}
