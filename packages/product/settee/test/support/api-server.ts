/** A real API server of Kubernetes on loopback. No controller runs, so no pod starts. */
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { installConda, programsFolder } from '@settee/test-support/install'
import type { Owner } from '@settee/test-support/owner'
import { startProcess } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { flagsOf, host } from './authority.ts'
import { runTool } from './manifests.ts'

/** Returns the path of a kubeconfig for its administrator. */
export async function startApiServer(owner: Owner): Promise<string> {
  const bin = join(await installConda(programsFolder, 'etcd', 'kubernetes-server=1.34'), 'bin')
  const folder = createTemporaryFolder(owner)
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const [etcdUrl, peerUrl] = [
    `http://${host}:${await freePort()}`,
    `http://${host}:${await freePort()}`,
  ]
  const etcdFlags = flagsOf({
    'data-dir': join(folder, 'etcd'),
    'listen-client-urls': etcdUrl,
    'advertise-client-urls': etcdUrl,
    'listen-peer-urls': peerUrl,
  })
  startProcess(owner, join(bin, 'etcd'), etcdFlags)

  const [port, token] = [String(await freePort()), randomUUID()]
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const key = write('accounts.key', String(privateKey.export({ type: 'sec1', format: 'pem' })))
  const flags = flagsOf({
    'etcd-servers': etcdUrl,
    'bind-address': host,
    'advertise-address': host,
    'endpoint-reconciler-type': 'none',
    'secure-port': port,
    'cert-dir': folder,
    'token-auth-file': write('tokens.csv', `${token},admin,admin,system:masters\n`),
    'authorization-mode': 'RBAC',
    'service-account-key-file': key,
    'service-account-signing-key-file': key,
    'service-account-issuer': `https://${host}`,
    'service-cluster-ip-range': '10.96.0.0/24',
    // These two wait for controllers.
    'disable-admission-plugins': 'ServiceAccount,StorageObjectInUseProtection',
  })
  startProcess(owner, join(bin, 'kube-apiserver'), flags)

  const cluster = {
    server: `https://${host}:${port}`,
    'certificate-authority': join(folder, 'apiserver.crt'),
  }
  const config = {
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: 'test' } }],
    'current-context': 'test',
  }
  const path = write('kubeconfig', JSON.stringify(config))
  const isReady = (): Promise<unknown> =>
    runTool('kubectl', [`--kubeconfig=${path}`, 'get', '--raw=/readyz']).catch(() => false)
  await until(isReady, { timeoutMs: 180_000, intervalMs: 1000 })
  return path
}
