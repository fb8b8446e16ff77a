/** What a request that changes something brings. */
import { bootError } from '../errors.ts'

type Chunks = AsyncIterable<Uint8Array> | null

const maxBodyBytes = 64 * 1024

/** @throws SETTEE_HTTP_BAD_REQUEST unless it is a JSON object of up to 64 KiB. */
export async function readJsonBody(source: Chunks): Promise<Readonly<Record<string, unknown>>> {
  const text = await readText(source)
  let body: unknown
  try {
    body = JSON.parse(text)
  } catch {
    throw badRequest('the body is no JSON')
  }
  if (typeof body === 'object' && body !== null && !Array.isArray(body)) return { ...body }
  throw badRequest('the body must be a JSON object')
}

async function readText(source: Chunks): Promise<string> {
  const chunks: Uint8Array[] = []
  let length = 0
  for await (const chunk of source ?? []) {
    length += chunk.length
    if (length > maxBodyBytes) throw badRequest(`the body is longer than ${maxBodyBytes} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}

export function badRequest(message: string): Error {
  return bootError('SETTEE_HTTP_BAD_REQUEST', message)
}
