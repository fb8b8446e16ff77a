/**
 * Builds the images, runs `scenario-process.ts` with its cluster in namespaces of their own, and checks that
 * this machine is as it was. With KUBERNETES_KEEP=true, the cluster stays after the scenario, until
 * Ctrl-C.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmod, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { cacheFolder } from '@settee/interop/install'
import type { Report } from '@settee/interop/report'
import type { TestSet } from '@settee/interop/suite'
import { createCgroups, hasCgroupV1, removeCgroups } from './cgroups.ts'
import { readHostSettings } from './host-settings.ts'
import { listImageBuilds } from './image-builds.ts'
import { Images } from './images.ts'
import { installTools } from './tools.ts'

/** @param groups names in `scenario-process.ts`. */
export function createTestSet(groups: readonly string[]): TestSet {
  return {
    async runTestSet(report) {
      if (groups.some((group) => report.isWanted(`${group}:`))) await runGroups(report, groups)
    },
  }
}

async function runGroups(report: Report, groups: readonly string[]): Promise<void> {
  if (process.getuid?.() !== 0) {
    throw new Error('this test needs root on Linux, because it starts a kubelet; run it with sudo')
  }
  if (!hasCgroupV1()) throw new Error('this test needs a machine with cgroup v1')
  const cache = join(cacheFolder, 'kubernetes')
  await mkdir(cache, { recursive: true })
  const programs = await installTools(cache)
  const before = await readHostSettings()
  const folder = await mkdtemp(join(tmpdir(), 'settee-kubernetes-'))
  try {
    // The databases run as another user.
    await chmod(folder, 0o755)
    await buildImages(report, new Images(cache), folder)
    await runScenario(report, folder, programs, groups)
  } finally {
    await rm(folder, { recursive: true, force: true })
    await report.group('machine').check('has the settings that it had before', async () => {
      const changed = before.symmetricDifference(await readHostSettings())
      assert.deepEqual([...changed], [])
      return `${before.size} values`
    })
  }
}

async function buildImages(report: Report, images: Images, folder: string): Promise<void> {
  try {
    await images.buildBase()
    for (const build of await listImageBuilds(folder)) {
      const startMs = performance.now()
      await images.build(build)
      report.pass(`images: ${build.name} builds`, performance.now() - startMs)
    }
    await images.exportTo(join(folder, 'images'))
  } finally {
    await images.close()
  }
}

async function runScenario(
  report: Report,
  folder: string,
  programs: string,
  groups: readonly string[],
): Promise<void> {
  const cgroups = createCgroups()
  const scenario = [process.execPath, join(import.meta.dirname, 'scenario-process.ts'), folder]
  const words = [join(import.meta.dirname, 'isolate.sh'), folder, ...cgroups, '--', ...scenario]
  const child = spawn('bash', [...words, report.only, ...groups], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, PATH: programs + delimiter + process.env['PATH'], TMPDIR: folder },
  })
  // `unshare` passes its own end on to the namespaces. The clean-up then runs as usual.
  const stop = (): void => void child.kill('SIGKILL')
  const events = ['exit', 'SIGINT', 'SIGTERM'] as const
  for (const event of events) process.once(event, stop)
  try {
    const closed = once(child, 'close')
    for await (const line of createInterface({ input: child.stdout })) {
      if (line.startsWith('ok ')) report.count()
      if (!/^\d+ passed, /.test(line)) console.log(line)
    }
    await closed
    assert.equal(child.exitCode, 0, 'the scenario has failed; see above')
  } finally {
    for (const event of events) process.off(event, stop)
    await removeCgroups(cgroups)
  }
}
