/** Reads the settings of this machine that a kubelet, a proxy or a container runtime may change. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { runCommand } from './command.ts'

/** Kernel values that change by themselves, and those that depend on the free memory or the load. */
const volatileSysctls =
  /^\/proc\/sys\/(fs\/(dentry-state|file-nr|inode-nr|inode-state|aio-nr|quota\/.*)|kernel\/(random\/.*|ns_last_pid|pty\/nr|perf_event_max_sample_rate|hung_task_detect_count)|net\/netfilter\/nf_conntrack_count)$/

const files = ['/etc/hosts', '/etc/resolv.conf', '/proc/sys/kernel/hostname']
/** Folders that the cluster's programs create unless their mounts are private. */
const folders = [
  '/etc/cni',
  '/opt/containerd',
  '/run/containerd',
  '/run/netns',
  '/usr/libexec/kubernetes',
  '/var/lib/cni',
  '/var/lib/containerd',
  '/var/lib/kubelet',
  '/var/log/containers',
  '/var/log/pods',
  '/var/run/kubernetes',
]

/** Returns one line for each setting. */
export async function readHostSettings(): Promise<ReadonlySet<string>> {
  const sysctls = globSync('/proc/sys/**/*').filter((path) => !volatileSysctls.test(path))
  const parameters = globSync('/sys/module/nf_conntrack/parameters/*')
  const outputs = await Promise.all(
    [
      ['ip', '-brief', 'address'],
      ['ip', 'route', 'show', 'table', 'all'],
      ['nft', '--stateless', 'list', 'ruleset'],
      ['swapon', '--show=NAME,SIZE'],
      ['findmnt', '--raw', '--output', 'TARGET,FSTYPE,PROPAGATION'],
    ].map(async (command) => label(command.join(' '), await runCommand(command))),
  )
  return new Set([
    ...[...sysctls, ...parameters, ...files].flatMap((path) => label(path, readSetting(path))),
    ...outputs.flat(),
    ...folders.filter((path) => existsSync(path)),
    ...globSync('/sys/fs/cgroup/*/**/{kubepods,k8s.io,settee-kubernetes-*}'),
  ])
}

function label(source: string, content: string): string[] {
  return content.split('\n').flatMap((line) => (line === '' ? [] : `${source}: ${line}`))
}

/** Folders and values that can only be written have nothing to compare. */
function readSetting(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
