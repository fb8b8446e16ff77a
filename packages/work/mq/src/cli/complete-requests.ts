/** Conveniences of the `settee mq` commands: local times, and a body from standard input. */
import { isUtf8 } from 'node:buffer'
import { buffer } from 'node:stream/consumers'
import { readInstant, usageError, type Fields } from '@settee/boot/internal/cli'
import { decodeText, messageOf } from '@settee/kit/internal'

/** Reads times as local times, as they are printed. The body `-` is read from stdin. */
export async function completeRequests(requests: readonly Fields[]): Promise<readonly Fields[]> {
  const [first] = requests as [Fields]
  // Otherwise the words of an unquoted body would be taken for further topics.
  if ('body' in first && requests.some(({ topic }) => topic !== first['topic'])) {
    throw usageError('put the body in quotes, or give - to read it from the input')
  }
  const complete = async ([name, value]: [string, unknown]) => {
    if (name === 'body' && value === '-') return [name, await readBody()]
    return [name, ['from', 'to', 'before'].includes(name) ? readInstant(value) : value]
  }
  return Promise.all(
    requests.map(async (one) =>
      Object.fromEntries(await Promise.all(Object.entries(one).map(complete))),
    ),
  )
}

/** UTF-8 is sent byte for byte. A byte order mark is not part of the body: no consumer expects it. */
async function readBody(): Promise<string> {
  const bytes = await buffer(process.stdin)
  if (isUtf8(bytes)) return bytes.toString().replace(/^\uFEFF/, '')
  try {
    return decodeText(bytes, 'the input')
  } catch (error) {
    const message = `the input is not UTF-8; only an application can send binary data (${messageOf(error)})`
    throw usageError(message)
  }
}
