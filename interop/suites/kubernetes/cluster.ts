/**
 * Starts a one-node Kubernetes in the namespaces of `isolate.sh`. Its programs end with those
 * namespaces. No setting asks for a lower OOM score or a higher file limit, because root may lack
 * CAP_SYS_RESOURCE.
 */
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runCommand } from './command.ts'
import { pauseImage } from './images.ts'
import { apply, kubectl, waitUntil } from './kubectl.ts'

/** Pods reach the processes beside the cluster at this address. */
export const nodeAddress = '10.200.0.1'

const serviceRange = '10.96.0.0/16'
const podRange = '10.244.0.0/24'
const socket = '/run/containerd/containerd.sock'
const volumeCount = 24

/** @param images an OCI layout. */
export async function startCluster(folder: string, images: string): Promise<void> {
  const files = await writeCredentials(folder)
  process.env['KUBECONFIG'] = files.kubeconfig
  const start = (name: string, flags: readonly string[]): void => {
    const log = openSync(join(folder, `${name}.log`), 'w')
    spawn(name, flags, { stdio: ['ignore', log, log] }).unref()
  }
  const client = `--kubeconfig=${files.kubeconfig}`
  start('containerd', ['--config', writeContainerdConfig(folder)])
  start('etcd', ['--data-dir', '/run/etcd'])
  start('kube-apiserver', apiServerFlags(files))
  await Promise.all([
    importImages(images),
    waitUntil('the API server is ready', () => kubectl('get', '--raw', '/readyz')),
  ])
  const single = [client, '--leader-elect=false', '--secure-port=0']
  start('kube-controller-manager', [
    ...single,
    `--root-ca-file=${files.certificate}`,
    `--service-account-private-key-file=${files.key}`,
    '--flex-volume-plugin-dir=/var/lib/volume-plugins',
  ])
  start('kube-scheduler', single)
  start('kubelet', [client, `--node-ip=${nodeAddress}`, '--config', writeKubeletConfig(files)])
  start('kube-proxy', [
    client,
    '--proxy-mode=iptables',
    '--oom-score-adj=0',
    '--conntrack-max-per-core=0',
    '--conntrack-tcp-timeout-established=0',
    '--conntrack-tcp-timeout-close-wait=0',
    `--cluster-cidr=${podRange}`,
  ])
  start('coredns', ['-conf', writeCorefile(files)])
  await createVolumes(folder)
  await waitUntil('the node is ready', () =>
    kubectl('wait', '--for=condition=Ready', '--timeout=5s', 'node/node'),
  )
}

interface Files {
  readonly folder: string
  readonly certificate: string
  readonly key: string
  readonly tokens: string
  readonly kubeconfig: string
}

/** All programs share one self-signed certificate, and one token of an administrator. */
async function writeCredentials(folder: string): Promise<Files> {
  const certificate = join(folder, 'cluster.crt')
  const key = join(folder, 'cluster.key')
  const names = `IP:127.0.0.1,IP:${nodeAddress},IP:10.96.0.1,DNS:kubernetes.default.svc`
  const request =
    'openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /O=system:masters/CN=admin'
  const outputs = ['-keyout', key, '-out', certificate]
  await runCommand([...request.split(' '), '-addext', `subjectAltName=${names}`, ...outputs])
  const token = randomBytes(16).toString('hex')
  const server = `https://${nodeAddress}:6443`
  return {
    folder,
    certificate,
    key,
    tokens: writeIn(folder, 'tokens.csv', `${token},admin,admin,system:masters\n`),
    kubeconfig: writeJson(folder, 'kubeconfig', {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster: { server, 'certificate-authority': certificate } }],
      users: [{ name: 'admin', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
      'current-context': 'test',
    }),
  }
}

function apiServerFlags({ certificate, key, tokens }: Files): string[] {
  return [
    '--etcd-servers=http://127.0.0.1:2379',
    `--advertise-address=${nodeAddress}`,
    `--service-cluster-ip-range=${serviceRange}`,
    `--tls-cert-file=${certificate}`,
    `--tls-private-key-file=${key}`,
    `--token-auth-file=${tokens}`,
    // The chart's own service accounts get only what their roles allow.
    '--authorization-mode=RBAC',
    '--allow-privileged',
    '--service-account-issuer=https://kubernetes.default.svc',
    `--service-account-key-file=${certificate}`,
    `--service-account-signing-key-file=${key}`,
    `--kubelet-client-certificate=${certificate}`,
    `--kubelet-client-key=${key}`,
    '--kubelet-preferred-address-types=InternalIP',
  ]
}

function writeContainerdConfig(folder: string): string {
  const networks = join(folder, 'networks')
  mkdirSync(networks)
  const ipam = { type: 'host-local', subnet: podRange, routes: [{ dst: '0.0.0.0/0' }] }
  writeJson(networks, 'pods.conflist', {
    cniVersion: '1.0.0',
    name: 'pods',
    plugins: [{ type: 'bridge', bridge: 'pods0', isGateway: true, hairpinMode: true, ipam }],
  })
  const lines = [
    'version = 2',
    '[plugins."io.containerd.grpc.v1.cri"]',
    `sandbox_image = "${pauseImage}"`,
    'restrict_oom_score_adj = true',
    'disable_apparmor = true',
    'disable_hugetlb_controller = true',
    '[plugins."io.containerd.grpc.v1.cri".cni]',
    'bin_dir = "/usr/lib/cni"',
    `conf_dir = "${networks}"`,
  ]
  return writeIn(folder, 'containerd.toml', lines.join('\n'))
}

function writeKubeletConfig({ folder, certificate }: Files): string {
  return writeJson(folder, 'kubelet.json', {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    containerRuntimeEndpoint: `unix://${socket}`,
    authentication: { x509: { clientCAFile: certificate } },
    cgroupDriver: 'cgroupfs',
    failCgroupV1: false,
    failSwapOn: false,
    protectKernelDefaults: true,
    oomScoreAdj: 0,
    maxOpenFiles: 20_000,
    clusterDNS: [nodeAddress],
    clusterDomain: 'cluster.local',
    resolvConf: '',
    volumePluginDir: '/var/lib/volume-plugins',
    // A changed secret reaches a pod after this time. The default is a minute.
    syncFrequency: '10s',
    imageGCHighThresholdPercent: 100,
    evictionHard: { 'memory.available': '100Mi', 'nodefs.available': '1%' },
  })
}

function writeCorefile({ folder, kubeconfig }: Files): string {
  const lines = [
    'cluster.local {',
    `  bind ${nodeAddress}`,
    '  kubernetes cluster.local {',
    `    kubeconfig ${kubeconfig} test`,
    '  }',
    '}',
    '. {',
    `  bind ${nodeAddress}`,
    '  template ANY ANY {',
    '    rcode NXDOMAIN',
    '  }',
    '}',
  ]
  return writeIn(folder, 'Corefile', lines.join('\n'))
}

async function importImages(layout: string): Promise<void> {
  await waitUntil('containerd listens', () => existsSync(socket))
  const script = 'tar -C "$1" -cf - . | ctr --namespace k8s.io images import --no-unpack -'
  await runCommand(['bash', '-o', 'pipefail', '-c', script, 'bash', layout])
}

/** A default storage class, with volumes that are folders. */
async function createVolumes(folder: string): Promise<void> {
  const isThisNode = { key: 'kubernetes.io/hostname', operator: 'In', values: ['node'] }
  const volumes = Array.from({ length: volumeCount }, (_, i) => {
    const path = join(folder, 'volumes', String(i))
    mkdirSync(path, { recursive: true })
    const spec = {
      capacity: { storage: '1Ti' },
      accessModes: ['ReadWriteOnce'],
      storageClassName: 'local',
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [isThisNode] }] } },
    }
    return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: `local-${i}` }, spec }
  })
  const annotations = { 'storageclass.kubernetes.io/is-default-class': 'true' }
  await apply(...volumes, {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'local', annotations },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
  })
}

function writeJson(folder: string, name: string, content: object): string {
  return writeIn(folder, name, JSON.stringify(content))
}

function writeIn(folder: string, name: string, content: string): string {
  const path = join(folder, name)
  writeFileSync(path, content, { mode: 0o600 })
  return path
}
