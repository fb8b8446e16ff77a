/** The data on which tests interrupt a command. */
import { store, TestNodes } from './raft-nodes.ts'

export const words = ['first', 'second', 'third']

/** Leaves the folder `data` of a stopped node that has stored the words. */
export async function storeWords(owner: AsyncDisposableStack): Promise<TestNodes> {
  const nodes = owner.use(new TestNodes())
  const node = await nodes.start('data', '')
  for (const word of words) await store(node, word)
  await node.stop()
  return nodes
}
