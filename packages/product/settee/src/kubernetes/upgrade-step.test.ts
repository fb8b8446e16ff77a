import assert from 'node:assert/strict'
import { test } from 'node:test'
import { chooseStep, type PodView } from './upgrade-step.ts'

/** Each pod is described by words. Without any, it is an outdated follower that is healthy. */
function podOf(description: string, index: number): PodView {
  const has = (word: string): boolean => description.split(' ').includes(word)
  const states = ['absent', 'stopped', 'closed', 'unknown', 'unready'] as const
  const state = states.find(has) ?? 'ready'
  const report = {
    isLeader: has('leader'),
    isFit: !has('unfit'),
    isInSync: !has('behind'),
    inSyncCount: has('dropped') ? 2 : 3,
  }
  const pod = { name: String(index), isOutdated: !has('new') && !has('absent'), state, problem: '' }
  return state.endsWith('ready') ? { ...pod, report } : pod
}

const cases: readonly (readonly [name: string, pods: readonly string[], step: string])[] = [
  ['a follower goes first', ['', '', 'leader'], '1'],
  ['the leader goes last', ['new', 'new', 'leader'], '2'],
  ['a single node is replaced', ['leader'], '0'],
  ['nothing is outdated', ['new', 'new leader', 'new'], 'done'],
  ['the last node has not come back', ['new', 'new leader', 'new stopped'], 'wait'],
  ['a pod is being replaced', ['leader', '', 'absent'], 'wait'],
  ['the new node is not ready', ['leader', '', 'new unready'], 'wait'],
  ['the new replica is behind', ['leader', '', 'new behind'], 'wait'],
  ['the leader does not count the new replica', ['leader dropped', '', 'new'], 'wait'],
  ['no node leads', ['', '', ''], 'wait'],
  ['no follower could take over', ['leader', 'new unfit', 'new unfit'], 'wait'],
  ['a slow node may be the leader', ['unknown', '', ''], 'wait'],
  ['the leader fails its probe', ['leader unready', '', ''], 'wait'],
  ['a rollback finds a crashing node', ['new leader', 'new', 'stopped'], '2'],
  ['a rollback finds a node that never gets ready', ['new leader', 'new', 'unready'], '2'],
  ['two followers are not ready', ['leader', 'unready', 'unready'], 'wait'],
  ['no node has ever started', ['stopped', 'stopped', 'new closed'], '1'],
  ['all nodes wait for their database', ['closed', 'closed', 'closed'], '2'],
  ['the first replaced node waits too', ['closed', 'closed', 'new closed'], 'wait'],
]

for (const [name, pods, expected] of cases) {
  test(`the next step of an upgrade: ${name}`, () => {
    const step = chooseStep(pods.map(podOf))
    assert.equal(step.kind === 'replace' ? step.pod : step.kind, expected)
  })
}
