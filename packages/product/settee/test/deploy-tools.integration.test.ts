/** Gives the files in deploy/ to the programs that read them: Kustomize, Compose and systemd. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parseConfig } from '@settee/kit'
import { createControlPlane } from '@settee/server'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { root } from './support/build-context.ts'
import { assertValid, findManifest, parseManifests, runTool } from './support/manifests.ts'
import type { Manifest } from './support/manifests.ts'

async function kustomize(folder: string): Promise<Manifest[]> {
  const all = parseManifests(await runTool('kubectl', ['kustomize', folder]))
  for (const manifest of all) await assertValid(manifest)
  return all
}

test('the generated files are current', () => {
  const args = [join(root, 'scripts/write-deploy-files.ts'), '--check']
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
})

test('deploy/kubernetes keeps what a running cluster cannot change', async () => {
  const all = await kustomize('deploy/kubernetes')
  assert.deepEqual(all.map(({ kind, metadata }) => `${kind} ${metadata.name}`).toSorted(), [
    'NetworkPolicy settee',
    'PodDisruptionBudget settee',
    'Service nodes',
    'Service settee',
    'StatefulSet settee',
  ])
  const { template, ...spec } = findManifest(all, 'StatefulSet', 'settee').spec
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '40Gi' } } }
  assert.deepEqual(spec, {
    serviceName: 'nodes',
    replicas: 3,
    podManagementPolicy: 'Parallel',
    updateStrategy: { type: 'OnDelete' },
    selector: { matchLabels: { 'app.kubernetes.io/name': 'settee' } },
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
  })
  const [container] = template.spec.containers
  assert.match(container.image, /^registry\.example\.com\/settee:/)
  assert.deepEqual(container.envFrom, [{ secretRef: { name: 'settee-env' } }])
  assert.equal(template.spec.volumes[0].secret.secretName, 'settee-files')

  const { httpGet, periodSeconds, failureThreshold } = container.livenessProbe
  assert.equal(httpGet.path, '/health')
  assert.ok(periodSeconds * failureThreshold >= 600, 'a slow leader is not restarted')

  const path = join(root, 'deploy/monitoring/pod-monitor.yaml')
  const [monitor] = parseManifests(readFileSync(path, 'utf8'))
  await assertValid(monitor!)
  assert.deepEqual(monitor!.spec.selector, spec.selector)
})

for (const folder of ['deploy/runtime', 'deploy/sidecar']) {
  test(`${folder} is valid, and has the ConfigMap that its pods mount`, async () => {
    const all = await kustomize(folder)
    const { volumes } = findManifest(all, 'Deployment', 'orders').spec.template.spec
    findManifest(all, 'ConfigMap', volumes[0].configMap.name)
  })
}

test('Compose accepts compose.yaml with the files of secrets.sh, and Settee its variables', async (t) => {
  const folder = createTemporaryFolder(t)
  const file = join(folder, 'compose.yaml')
  copyFileSync(join(root, 'deploy/compose.yaml'), file)
  execFileSync('sh', [join(root, 'deploy/secrets.sh'), join(folder, 'secrets'), 'settee-0'])
  const [project] = parseManifests(await runTool('docker-compose', ['--file', file, 'config']))
  for (const name of ['settee-0', 'settee-1', 'settee-2']) {
    const env = project!.services[name].environment
    assert.match(env.SETTEE_METRICS_TOKEN, /^\w{64}$/)
    const { config } = parseConfig(createControlPlane().settings, { env })
    assert.equal(config['cluster.advertise'], name)
  }
})

test('systemd has nothing to say about settee.service', (t) => {
  const path = join(createTemporaryFolder(t), 'settee.service')
  const unit = readFileSync(join(root, 'deploy/systemd/settee.service'), 'utf8')
  // The program must exist.
  writeFileSync(path, unit.replace('/opt/settee', root))
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', path], { encoding: 'utf8' })
  const remarks = stderr.split('\n').filter((line) => line.includes('settee'))
  assert.deepEqual({ status, remarks }, { status: 0, remarks: [] })
})
