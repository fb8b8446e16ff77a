/**
 * Runs inside the namespaces of `isolate.sh`: starts Kubernetes, and runs the groups on it.
 * Usage: node scenario-process.ts FOLDER ONLY GROUP...
 */
import { join } from 'node:path'
import { Report } from '@settee/interop/report'
import { startCluster } from './cluster.ts'
import { startDatabase } from './database.ts'
import { listMysqlSteps, listRaftSteps } from './journal-steps.ts'
import { listKustomizeSteps } from './kustomize-steps.ts'
import { listShopSteps } from './shop-steps.ts'
import { runSteps, type Steps } from './steps.ts'

const [folder = '', only = '', ...groups] = process.argv.slice(2)
const report = new Report(only)

await startCluster(folder, join(folder, 'images'))
const database = await startDatabase(folder)

const stepsByGroup: Readonly<Record<string, () => Steps>> = {
  postgres: () => listShopSteps(folder, database),
  raft: () => listRaftSteps(folder),
  mysql: listMysqlSteps,
  kustomize: () => listKustomizeSteps(folder, database),
}
for (const group of groups) await runSteps(report, group, stepsByGroup[group]!())

const exitCode = report.summarize()
if (process.env['KUBERNETES_KEEP'] !== 'true') process.exit(exitCode)
console.log(`The cluster stays until Ctrl-C. Its kubeconfig and logs are in ${folder}.`)
