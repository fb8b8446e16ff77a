/** Runs checks that depend on each other. */
import type { Report } from '@settee/interop/report'
import { createNamespace, kubectl, stepLimitMs } from './kubectl.ts'
import { releaseNamespace } from './release.ts'

export type Steps = Readonly<Record<string, () => Promise<string | void>>>

/**
 * Removes what earlier groups have left. Stops at the first failure, and then prints the state of the
 * pods and the ends of their logs.
 */
export async function runSteps(report: Report, group: string, steps: Steps): Promise<void> {
  if (!report.isWanted(`${group}:`)) return
  await kubectl('delete', 'namespaces', '--selector=settee-client')
  await createNamespace(releaseNamespace)
  for (const [name, run] of Object.entries(steps)) {
    let hasPassed = false
    const check = async (): Promise<string | void> => {
      const found = await run()
      hasPassed = true
      return found
    }
    await report.group(group).check(name, check, 2 * stepLimitMs)
    if (!hasPassed) return describePods()
  }
}

async function describePods(): Promise<void> {
  const show = async (...words: string[]): Promise<void> =>
    console.error(await kubectl(...words).catch(String))
  await show('get', 'pods', '--all-namespaces')
  await show('get', 'events', '--all-namespaces', '--field-selector=type=Warning')
  const template = '{range .items[*]}{.metadata.namespace} {.metadata.name}{"\\n"}{end}'
  const pods = await kubectl('get', 'pods', '--all-namespaces', `--output=jsonpath=${template}`)
  for (const [, namespace, name] of pods.matchAll(/(\S+) (\S+)/g)) {
    await show('-n', namespace!, 'logs', name!, '--all-containers', '--prefix', '--tail=12')
  }
}
