/** The modules of the control plane. `createControlPlane` in index.ts makes them an application. */
import { accessServer } from '@settee/access/internal/server'
import type { Module } from '@settee/boot/internal'
import type { LoadCli } from '@settee/boot/internal/cli'
import { config } from '@settee/config/internal/module'
import { kv } from '@settee/kv/internal/module'
import { scheduler } from '@settee/scheduler/internal/module'
import { definePartitions } from '@settee/scheduler/internal/partitions'
import { saga } from '@settee/saga/internal/module'
import { workflow } from '@settee/runtime/internal/workflow-module'
import { cluster } from '@settee/cluster/internal/module'
import { xxl } from '@settee/scheduler/internal/xxl'
import { sharding } from '@settee/dbproxy/internal/module'
import { gatewayServer } from '@settee/gateway/internal/server'
import { login } from '@settee/login/internal/module'
import { meshServer } from '@settee/mesh/internal/server'
import { alerts } from '@settee/observe/internal/alerts'
import { log } from '@settee/observe/internal/log'
import { observeAll } from '@settee/observe/internal/store'
import { discovery } from '@settee/registry/internal/http'
import { sofaRegistry } from '@settee/registry/internal/sofa'
import { xds } from '@settee/registry/internal/xds'
import { mq, remoting, rocketmq } from '@settee/rocketmq/internal/module'
import { runtimeServer } from '@settee/runtime/internal/server'
import { state } from '@settee/state/internal/module'
import { tx } from '@settee/tx/internal/module'
import { application } from './application/module.ts'
import { backup } from './backup/module.ts'
import { disk } from './disk.ts'
import { format } from './format/module.ts'
import { guard } from './guard-rules.ts'
import { incidentAges } from './incident-ages.ts'
import { installation } from './installation/module.ts'
import { nacos } from './nacos-naming.ts'
import { folderCheck, metricsOnly } from './registry-alone.ts'
import { registry } from './registry-drains.ts'
import { scrub } from './scrub.ts'
import { seata } from './seata-discovery.ts'

const partitions = definePartitions([saga, workflow])

/** The modules in their start order; they stop in reverse. A new service adds one line here. */
export const services: readonly Module[] = [
  log,
  observeAll,
  cluster,
  format,
  installation,
  disk,
  login,
  accessServer,
  application,
  config,
  incidentAges,
  guard,
  meshServer,
  runtimeServer,
  gatewayServer,
  registry,
  sofaRegistry,
  nacos,
  discovery,
  xds,
  tx,
  seata,
  scheduler,
  xxl,
  saga,
  workflow,
  partitions,
  sharding,
  state,
  kv,
  alerts,
  backup,
  scrub,
  // The queue starts last, because on a new leader, reading the queue's log may take longer than
  // starting any other module.
  mq,
  rocketmq,
  remoting,
]

/** The modules that `--only registry` omits. The registry needs `config` to store operator actions. */
const otherServices = new Set([
  installation,
  guard,
  meshServer,
  runtimeServer,
  gatewayServer,
  tx,
  seata,
  scheduler,
  xxl,
  saga,
  workflow,
  partitions,
  sharding,
  state,
  kv,
  alerts,
  mq,
  rocketmq,
  remoting,
])

/** The registry with all its protocols, and the modules that store, replicate and show its state. */
export const registryServices: readonly Module[] = [
  folderCheck,
  ...services
    .filter((module) => !otherServices.has(module))
    .map((module) => (module === observeAll ? metricsOnly : module)),
]

/** The commands of packages that have no module in the control plane. */
export const standaloneClis: readonly LoadCli[] = [
  () => import('./tx-check/cli.ts'),
  () => import('@settee/contract/internal/cli'),
  () => import('@settee/jraft/internal/cli'),
]
