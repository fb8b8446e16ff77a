/**
 * Unmodified SOFARPC and sofa-bolt-python find each other through the APIs of two sidecars. Both
 * have fixed ports, so the checks run in a network namespace.
 */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { installPip } from '@settee/interop/install'
import { startProgram, type JavaProgram } from '@settee/interop/java'
import { isIsolated, runIsolated } from '@settee/interop/network'
import { eventually, type CheckGroup, type Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { buildZooKeeper } from '@settee/interop/zookeeper'
import { buildSofaRpc, startSofaRpc, version } from '../../rpc/sofarpc/peer.ts'
import {
  applicationConfig,
  fastCheck,
  startBeside,
  startRegistry,
  type Scope,
} from '../../../../packages/sidecars/mesh/test/support/application.ts'
import { buildFramework } from '../../registry/zookeeper/cluster.ts'
import { checkZooKeeper } from './zookeeper.ts'

const anthunderVersion = '0.8.1'
const target = join(import.meta.dirname, '../../../target/mesh')
const ports = { python: 12201, java: 12200 }
/** sofa-bolt-python dials only this host, and SOFARPC the host of its registry's address. */
const hosts = { python: '127.0.0.1', java: '127.0.0.2' }
type Language = keyof typeof hosts

export function build({ all }: TestSetOptions): void {
  buildSofaRpc()
  if (!all) return
  buildZooKeeper()
  buildFramework('Dubbo')
}

export async function runTestSet(report: Report, { all }: TestSetOptions): Promise<void> {
  const packages = await installPip(target, `anthunder==${anthunderVersion}`)
  await using home = await mkdtempDisposable(join(tmpdir(), 'settee-sidecar-'))
  await using stack = new AsyncDisposableStack()
  const scope: Scope = {
    after: (cleanUp) =>
      stack.defer(async () => {
        await cleanUp()
      }),
  }
  if (!isIsolated()) {
    const words = [process.argv[1]!, 'mesh', 'registration']
    const run = async (): Promise<void> => assert.equal(await runIsolated(words), 0)
    await report.group('sidecar API').check('the checks in a network namespace pass', run, 600_000)
    if (all) await checkZooKeeper(report.group('ZooKeeper'), scope, home.path)
    return
  }
  report.peer('SOFARPC', version)
  report.peer('anthunder', anthunderVersion)
  const words = ['-X', 'utf8', join(import.meta.dirname, 'anthunder-peer.py'), packages]
  const python = await startProgram('python3', words, join(target, 'anthunder.log'))
  scope.after(() => python.stop())
  const jvm = await startSofaRpc(home.path, 'mesh')
  scope.after(() => jvm.stop())
  const { url } = await startRegistry(scope)
  const start = (language: Language) => {
    const host = hosts[language]
    const application = { api: `${host}:13330`, healthCheck: { ...fastCheck, intervalMs: 200 } }
    const config = applicationConfig(ports[language], application, { host, port: 12220 })
    const upgradeSocket = join(home.path, `${language}.sock`)
    return startBeside(scope, url, config, { name: language, stateDir: home.path, upgradeSocket })
  }
  await checkClients(report.group('sidecar API'), { python, jvm }, start)
}

async function checkClients(
  group: CheckGroup,
  { python, jvm }: { readonly python: JavaProgram; readonly jvm: JavaProgram },
  start: (language: Language) => ReturnType<typeof startBeside>,
): Promise<void> {
  const sidecars = { python: await start('python'), java: await start('java') }
  const meshOf = (language: Language): string => `http://${hosts[language]}:13330`
  const untilRegistered = (language: Language, count: number) =>
    eventually(`${count} services of ${language}`, async () => {
      const { services } = await sidecars[language].status()
      return services.filter(({ isRegistered }) => isRegistered).length === count
    })
  const stock = { service: 'settee.interop.sample.StockService', mesh: meshOf('python') }
  const text = { service: 'settee.interop.TextService', serialization: 'protobuf' }
  const ofPython = { ...text, uniqueId: 'python', mesh: meshOf('java') }
  const callPython = () => jvm.request('shout', { consumer: ofPython, text: '茶' })
  const callJava = async () => (await python.request('shout', { text: 'tea' }))['value']
  const checkBoth = async (): Promise<void> => {
    assert.equal(await callJava(), 'TEA')
    assert.deepEqual(await callPython(), { value: '茶 from Python' })
  }
  await group.check('both publish their services', async () => {
    await jvm.request('startProvider', { port: ports.java, mesh: meshOf('java') })
    await python.request('provide', { port: ports.python })
    await Promise.all([untilRegistered('java', 2), untilRegistered('python', 1)])
  })
  await group.check('each calls the other through two sidecars', async () => {
    // SOFARPC subscribes in the background.
    await eventually('a call of Python', async () => 'value' in (await callPython()), 60_000)
    await checkBoth()
  })
  await group.check(
    'SOFARPC calls SOFARPC without a failure while both sidecars are upgraded',
    async () => {
      const ping = () => jvm.request('call', { consumer: stock, method: 'ping', arguments: [] })
      await eventually('a call of Java', async () => 'value' in (await ping()), 60_000)
      await jvm.request('startLoad', { consumer: stock, threads: 1, maxCalls: 20_000 })
      for (const language of ['java', 'python'] as const) {
        const { sidecar } = sidecars[language]
        sidecars[language] = await start(language)
        assert.equal(await sidecar.ended, 'upgrade')
        await checkBoth()
      }
      const { succeeded, failures } = await jvm.request('stopLoad')
      assert.deepEqual(failures, [])
      assert.ok(Number(succeeded) > 0)
    },
  )
  await group.check('a restarted sidecar registers the services again', async () => {
    sidecars.java.sidecar.destroy()
    sidecars.java = await start('java')
    await untilRegistered('java', 2)
    await eventually('a call of Java', async () => (await callJava().catch(String)) === 'TEA')
  })
  await group.check('an unpublished service and a stopped provider are withdrawn', async () => {
    await python.request('unpublish')
    await untilRegistered('python', 0)
    await eventually('a failure that names its cause', async () =>
      JSON.stringify(await callPython()).includes('SETTEE_MESH_NO_ENDPOINT'),
    )
    await jvm.request('stopProvider', { port: ports.java })
    await untilRegistered('java', 0)
  })
}
