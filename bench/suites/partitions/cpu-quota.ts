/** Limits the CPU time of processes with Linux's control groups, as a container runtime does. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export interface CpuQuota extends Disposable {
  readonly description: string
}

const root = '/sys/fs/cgroup'
/** With the usual 100 ms, a node would pause for 75 ms at a time instead of being slower. */
const periodUs = 20_000

/** Gives each process a new group of its own, until the result is disposed of. */
export function limitCpu(pids: readonly number[], coreShare: number): CpuQuota {
  const isUnified = existsSync(join(root, 'cgroup.controllers'))
  const quotaUs = periodUs * coreShare
  const limits = isUnified
    ? { 'cpu.max': `${quotaUs} ${periodUs}` }
    : { 'cpu.cfs_period_us': `${periodUs}`, 'cpu.cfs_quota_us': `${quotaUs}` }
  using stack = new DisposableStack()
  try {
    for (const pid of pids) {
      const home = findGroup(pid, isUnified)
      // In version 2, a group that has processes cannot give its children a controller.
      const group = join(isUnified ? root : home, `settee-bench-${pid}`)
      mkdirSync(group)
      stack.defer(() => rmdirSync(group))
      for (const [file, value] of Object.entries(limits)) writeFileSync(join(group, file), value)
      writeFileSync(join(group, 'cgroup.procs'), String(pid))
      stack.defer(() => moveProcesses(group, home))
    }
  } catch (cause) {
    const advice = 'run it as root on Linux, or name the other cases: partitions operations'
    throw new Error(`The case "quota" cannot create a control group; ${advice}`, { cause })
  }
  const groups = stack.move()
  const file = isUnified ? 'cpu.max' : 'cpu.cfs_quota_us'
  return {
    description: `${quotaUs / 1000} ms of CPU time in every ${periodUs / 1000} ms (cgroup ${file})`,
    [Symbol.dispose]: () => groups.dispose(),
  }
}

function findGroup(pid: number, isUnified: boolean): string {
  const line = isUnified ? /^0::(.*)$/m : /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m
  const path = line.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'))![1]!
  return join(root, isUnified ? '' : 'cpu', path)
}

function moveProcesses(from: string, to: string): void {
  for (const pid of readFileSync(join(from, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? [])
    writeFileSync(join(to, 'cgroup.procs'), pid)
}
