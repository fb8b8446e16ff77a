/** Reads the CPU limit of this process from Linux's control groups, of version 1 or 2. */
// tidy: decodes its own files
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'

/** Returns the lowest limit of the process's group and its parents in cores, if there is one. */
export function readCpuQuota(root = '/'): number | undefined {
  const read = (...path: string[]): string => {
    try {
      return readFileSync(posix.join(root, ...path), 'latin1')
    } catch {
      // This is not Linux, or the group is outside the container.
      return ''
    }
  }
  const groups = read('proc/self/cgroup')
  const ofVersion1 = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(\/.*)$/m.exec(groups)?.[1]
  const readLimit = (group: string): string[] =>
    ofVersion1 === undefined
      ? read('sys/fs/cgroup', group, 'cpu.max').split(' ')
      : ['quota', 'period'].map((name) => read('sys/fs/cgroup/cpu', group, `cpu.cfs_${name}_us`))
  let lowest: number | undefined
  let group = ofVersion1 ?? /^0::(\/.*)$/m.exec(groups)?.[1]
  while (group !== undefined) {
    const [quotaUs, periodUs] = readLimit(group)
    const cores = Number(quotaUs) / Number(periodUs)
    if (cores > 0) lowest = Math.min(lowest ?? cores, cores)
    group = group === '/' ? undefined : posix.dirname(group)
  }
  return lowest
}
