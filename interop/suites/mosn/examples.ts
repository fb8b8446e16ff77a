/** Counts the examples of MOSN that translate, and runs some with other ports and module paths. */
import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { messageOf } from '@settee/kit'
import {
  checkMeshDocument,
  readMeshFile,
  resolveMeshDocument,
} from '../../../packages/sidecars/mesh/src/config/document.ts'
import type { MeshConfig } from '../../../packages/sidecars/mesh/src/config/model.ts'
import { Sidecar } from '../../../packages/sidecars/mesh/src/sidecar.ts'

/** Of the 61 examples in MOSN's commit 707d635b. */
const minimums = { withFiles: 27, withoutFiles: 31 }

export async function runTestSet(report: Report, { suites }: TestSetOptions): Promise<void> {
  const clone = join(suites, 'mosn')
  assert.ok(suites !== '' && existsSync(clone), 'clone mosn/mosn into DIR, and pass --suites DIR')
  const group = report.group('mosn')
  await group.check('its examples translate', async () => countExamples(clone, report))

  await group.check('a request passes three listeners to a direct_response', async () => {
    await using example = await startExample(clone, 'configs/mosn_config.json')
    const response = await example.get(2045, '/')
    assert.equal(response.status, 200)
    assert.match(await response.text(), /^Welcome/)
  })

  await group.check('flowControlFilter lets one request in a second pass', async () => {
    await using application = await startExample(clone, 'configs/mosn_config.json')
    const path = 'examples/codes/flowcontrol-sample/server_config.json'
    await using example = await startExample(clone, path, { 8080: application.portOf(2047) })
    const statusesOf = async (target: string) =>
      (await Promise.all([1, 2, 3].map(() => example.get(2046, target)))).map(
        ({ status }) => status,
      )
    assert.deepEqual(await statusesOf('/other'), [200, 200, 200])
    assert.deepEqual(
      (await statusesOf('/test')).toSorted((a, b) => a - b),
      [200, 500, 500],
    )
  })

  await group.check('ip_access refuses the loopback address', async () => {
    await using application = await startExample(clone, 'configs/mosn_config.json')
    const path = 'examples/codes/filter/ipaccess/config.json'
    await using example = await startExample(clone, path, { 8080: application.portOf(2047) })
    assert.equal((await example.get(2046, '/')).status, 403)
  })

  await group.check("MOSN's own WebAssembly module runs before a direct_response", async () => {
    await using example = await startExample(clone, 'configs/mosn_config_wasm.json')
    assert.equal((await example.get(2045, '/')).status, 200)
  })
}

function countExamples(clone: string, report: Report): string {
  const paths = globSync('{configs,examples}/**/*.json', { cwd: clone })
    .filter((path) => readFileSync(join(clone, path), 'utf8').includes('"servers"'))
    .toSorted()
  const counts = { withFiles: 0, withoutFiles: 0 }
  for (const path of paths) {
    try {
      checkMeshDocument(JSON.parse(readFileSync(join(clone, path), 'utf8')))
      counts.withoutFiles++
      readMeshFile(join(clone, path))
      counts.withFiles++
    } catch (error) {
      report.note(`${path}: ${messageOf(error).split('\n', 2).at(-1)!.trim()}`)
    }
  }
  const found = `${counts.withFiles} of ${paths.length}, and ${counts.withoutFiles} if missing modules are not read`
  assert.ok(
    counts.withFiles >= minimums.withFiles && counts.withoutFiles >= minimums.withoutFiles,
    found,
  )
  return found
}

/**
 * Each listener gets a free port on loopback, and the clusters follow.
 * @param others the ports that replace those of servers outside the example.
 */
async function startExample(clone: string, path: string, others: Record<number, number> = {}) {
  const text = readFileSync(join(clone, path), 'utf8').replaceAll(
    '"/etc/wasm/',
    `"${clone}/etc/wasm/`,
  )
  const { config } = resolveMeshDocument(JSON.parse(text), dirname(join(clone, path)))
  const listeners = config.listeners.map((one) => ({ ...one, host: '127.0.0.1', port: 0 }))
  const sidecar = new Sidecar({ name: 'mosn' })
  const portOf = (written: number): number =>
    others[written] ??
    sidecar.listeners.portOf(config.listeners.find(({ port }) => port === written)!.name)!
  const withEndpoints = (change: (endpoints: readonly string[]) => string[]): MeshConfig => ({
    ...config,
    listeners,
    upstreams: config.upstreams.map(({ source, ...rest }) => ({
      ...rest,
      source: {
        kind: 'static',
        endpoints: source.kind === 'static' ? change(source.endpoints) : [],
      },
    })),
  })
  await sidecar.start(withEndpoints(() => []))
  await sidecar.configure(
    withEndpoints((all) => all.map((one) => `127.0.0.1:${portOf(Number(one.split(':')[1]))}`)),
  )
  const get = (port: number, target: string) => fetch(`http://127.0.0.1:${portOf(port)}${target}`)
  return { portOf, get, [Symbol.asyncDispose]: async () => sidecar.destroy() }
}
