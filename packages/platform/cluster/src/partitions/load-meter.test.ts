import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { readCpuQuota } from './cpu-quota.ts'
import { computeCpuShare } from './load-meter.ts'

test('the load is that of the main thread or of the quota, whichever is higher', () => {
  const zero = { elapsedMs: 0, idleMs: 0, mainThreadMs: 0, allThreadsMs: 0 }
  const second = { elapsedMs: 1000, idleMs: 850, mainThreadMs: 150, allThreadsMs: 200 }
  assert.equal(computeCpuShare(zero, second), 0.15)
  assert.equal(computeCpuShare(zero, second, 4), 0.15)
  assert.equal(computeCpuShare(zero, second, 0.25), 0.8)
  assert.equal(computeCpuShare(zero, { ...second, idleMs: 0 }), 1, 'it gets no more of a core')
  assert.equal(computeCpuShare(second, second, 1), 0)
})

test('the quota is the lowest of the control group and its parents', (t) => {
  const version1 = '3:cpuset:/\n2:cpu,cpuacct:/docker/a\n0::/\n'
  const period = { 'cpu/cpu.cfs_period_us': '20000\n' }
  const cases: [string, Record<string, string>, number | undefined][] = [
    ['', {}, undefined],
    ['0::/\n', { 'cpu.max': 'max 100000\n' }, undefined],
    ['0::/a/b\n', { 'a/b/cpu.max': '200000 100000\n', 'a/cpu.max': '50000 100000\n' }, 0.5],
    [version1, { ...period, 'cpu/cpu.cfs_quota_us': '5000\n' }, 0.25],
    [version1, { ...period, 'cpu/cpu.cfs_quota_us': '-1\n' }, undefined],
  ]
  for (const [groups, files, cores] of cases) {
    const root = createTemporaryFolder(t)
    const write = (path: string, text: string): void => {
      mkdirSync(dirname(join(root, path)), { recursive: true })
      writeFileSync(join(root, path), text)
    }
    write('proc/self/cgroup', groups)
    for (const [name, text] of Object.entries(files)) write(`sys/fs/cgroup/${name}`, text)
    assert.equal(readCpuQuota(root), cores)
  }
})
