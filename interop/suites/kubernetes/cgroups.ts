/** The cgroups that contain the whole cluster: one child of this process's own in each hierarchy. */
import { existsSync, globSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '@settee/test-support/until'

const root = '/sys/fs/cgroup'

export function hasCgroupV1(): boolean {
  return existsSync(join(root, 'memory', 'tasks'))
}

/** Returns the new folders. */
export function createCgroups(): readonly string[] {
  const lines = readFileSync('/proc/self/cgroup', 'utf8').trim().split('\n')
  return lines.flatMap((line) => {
    const [, controllers = '', path = ''] = line.split(':')
    const parent = join(root, controllers.replace('name=', '') || 'unified', path)
    if (!existsSync(parent)) return []
    const child = join(parent, `settee-kubernetes-${process.pid}`)
    mkdirSync(child)
    // A process cannot enter a cpuset that has no CPU or no memory.
    for (const name of controllers === 'cpuset' ? ['cpuset.cpus', 'cpuset.mems'] : []) {
      writeFileSync(join(child, name), readFileSync(join(parent, name)))
    }
    // By default, the whole cluster would compete for the CPU like one process.
    if (controllers.split(',').includes('cpu')) writeFileSync(join(child, 'cpu.shares'), '8192')
    return child
  })
}

/** Waits until their processes have ended, and removes the cgroups with all below them. */
export async function removeCgroups(folders: readonly string[]): Promise<void> {
  const below = folders.flatMap((folder) => globSync(join(folder, '**/cgroup.procs')))
  for (const file of below.toSorted((a, b) => b.length - a.length)) {
    await until(() => readFileSync(file, 'utf8') === '', { what: `${file} is empty` })
    rmdirSync(join(file, '..'))
  }
}
