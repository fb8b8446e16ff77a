/** The manifest that `settee init` writes, applied unchanged. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { upgradeInPlace } from './chart-steps.ts'
import { createNamespace, kubectl, waitUntil, whenReady } from './kubectl.ts'
import type { Release } from './release.ts'
import type { Steps } from './steps.ts'

const namespace = 'example'
const services = ['example-orders', 'example-inventory']

export function listProjectSteps(folder: string, release: Release): Steps {
  return {
    async 'a project of settee init becomes ready, with its own tokens'() {
      await createNamespace(namespace)
      const flags = services.map((name) => `--set=applications.${name}.namespace=${namespace}`)
      await upgradeInPlace(release, ...flags)
      for (const name of services) await release.createTokenSecret(namespace, name)
      await kubectl('-n', namespace, 'apply', '--filename', join(folder, 'example/kubernetes.yaml'))
      await whenReady(namespace, 'app.kubernetes.io/name', services.length)
      await waitUntil('the control plane lists both services', async () => {
        const instances = await release.settee('access', 'instances')
        for (const name of services) assert.match(instances, new RegExp(`${name}.*current`))
        return true
      })
    },
    async 'its services stop gracefully'() {
      const status = '{.status.containerStatuses[0].lastState.terminated.exitCode}'
      const pod = ['-n', namespace, 'example-inventory-0']
      await kubectl('exec', ...pod, '--', 'node', '-e', "process.kill(1, 'SIGTERM')")
      const exitCode = await waitUntil('the container has ended', () =>
        kubectl('get', 'pod', ...pod, `--output=jsonpath=${status}`),
      )
      assert.equal(exitCode, '0')
    },
  }
}
