/** Stores the messages of committed transactions that the coordinator in this process hands over. */
import type { LocalBranch } from '@settee/tx/internal/server'
import { ByteReader } from '@settee/wire/internal'
import { deadLetterTopicOf, envelope } from '../protocol/message.ts'
import type { Broker } from './broker.ts'

/**
 * Resolves with true when the message is on disk, and with false if its producer must send it.
 * Repeating it is safe, because the queue recognises the id.
 */
export async function storeCarriedMessage(
  broker: Broker,
  { xid, right: [action, topic], context }: LocalBranch,
): Promise<boolean> {
  const encoded = (context as { readonly message: string }).message
  const message = envelope.read(new ByteReader(Buffer.from(encoded, 'base64')))
  const isChecked = action === 'send' && message.topic === topic && message.xid === xid
  // A group's dead letters also need the rights of its topics, which the coordinator has not checked.
  if (!isChecked || topic.startsWith(deadLetterTopicOf(''))) return false
  await broker.send(message)
  return true
}
