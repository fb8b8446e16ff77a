/** Installs the programs of the cluster: Debian's container tools, and Kubernetes from conda-forge. */
import { join } from 'node:path'
import { installConda } from '@settee/interop/install'
import { runCommand } from './command.ts'

const debianPackages = [
  'buildah',
  'conntrack',
  'containerd',
  'containernetworking-plugins',
  'debootstrap',
  'iproute2',
  'iptables',
  'nftables',
  'openssl',
  'redis-server',
  'runc',
]

const condaPackages = [
  'kubernetes-server=1.34',
  'kubernetes-node=1.34',
  'kubernetes-client=1.34',
  'kubernetes-helm',
  'etcd',
  'coredns',
]

/** Returns the folder with the programs from conda-forge. */
export async function installTools(cache: string): Promise<string> {
  const listed = await runCommand(['dpkg-query', '-W', '-f', '${Package} ${db:Status-Status}\n'])
  const installed = new Set(listed.split('\n'))
  const missing = debianPackages.filter((name) => !installed.has(`${name} installed`))
  if (missing.length > 0) {
    await runCommand(['apt-get', 'update'])
    await runCommand(['apt-get', 'install', '-y', '--no-install-recommends', ...missing], {
      env: { DEBIAN_FRONTEND: 'noninteractive' },
    })
  }
  return join(await installConda(cache, ...condaPackages), 'bin')
}
