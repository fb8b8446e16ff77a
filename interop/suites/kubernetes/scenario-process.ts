/**
 * Runs inside the namespaces of `isolate.sh`: starts Kubernetes, and runs all checks on it.
 * Usage: node scenario-process.ts FOLDER ONLY
 */
import { join } from 'node:path'
import { Report } from '@settee/interop/report'
import { startCluster } from './cluster.ts'
import { startDatabase } from './database.ts'
import { listMysqlSteps, listRaftSteps } from './journal-steps.ts'
import { listKustomizeSteps } from './kustomize-steps.ts'
import { listShopSteps } from './shop-steps.ts'
import { runSteps } from './steps.ts'

const [folder = '', only = ''] = process.argv.slice(2)
const report = new Report(only)

await startCluster(folder, join(folder, 'images'))
const database = await startDatabase(folder)

await runSteps(report, 'postgres', listShopSteps(folder, database))
await runSteps(report, 'raft', listRaftSteps(folder))
await runSteps(report, 'mysql', listMysqlSteps())
await runSteps(report, 'kustomize', listKustomizeSteps(folder, database))

const exitCode = report.summarize()
if (process.env['KUBERNETES_KEEP'] !== 'true') process.exit(exitCode)
console.log(`The cluster stays until Ctrl-C. Its kubeconfig and logs are in ${folder}.`)
