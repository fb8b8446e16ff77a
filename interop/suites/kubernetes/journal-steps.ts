/** Releases of the chart on the other journals. */
import { startMysql } from '@settee/databases/mysql'
import { assertNeverRestarted, deleteLeader, rollBackBadUpgrade, rollNodes } from './chart-steps.ts'
import { nodeAddress } from './cluster.ts'
import { listProjectSteps } from './project-steps.ts'
import { Release } from './release.ts'
import type { Steps } from './steps.ts'

export function listRaftSteps(folder: string): Steps {
  const release = new Release('settee')
  return {
    ...listSteps(release, async () => '--set=journal.raft=true'),
    'a bad upgrade stops at the first node, and helm rollback repairs it': () =>
      rollBackBadUpgrade(release),
    ...listProjectSteps(folder, release),
  }
}

export function listMysqlSteps(): Steps {
  return listSteps(new Release('mysql'), async () => {
    const { url } = await startMysql({ alsoOn: [nodeAddress] })
    return `--set=journal.url=${url.replace('127.0.0.1', nodeAddress)}`
  })
}

function listSteps(release: Release, prepareJournal: () => Promise<string>): Steps {
  return {
    async 'three nodes start'() {
      await release.install(await prepareJournal())
    },
    "the leader's pod is deleted": () => deleteLeader(release),
    async 'helm upgrade replaces the followers and then the leader'() {
      const order = await rollNodes(release)
      assertNeverRestarted(await release.listPods())
      return order
    },
  }
}
