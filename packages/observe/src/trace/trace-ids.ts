/**
 * Ids of traces that satisfy SOFATracer, W3C and Zipkin at once: 32 hex digits.
 *
 *     0ad1348f 1403169275002 1001 56696 fb      ip, ms since 1970, number, process, random letters
 *
 * The letters tell containers apart, which have the same ip and process 1 on every machine.
 */
import { networkInterfaces } from 'node:os'
import type { Clock } from '@settee/kit'

const firstNumber = 1001
const lastNumber = 9001
/** One for all applications of a process, as they have the same ip and id. */
let number = lastNumber

/** Makes ids of new traces, at most 8,001 different ones within a ms. */
export function createTraceIds(
  clock: Pick<Clock, 'now'>,
  ip: string = ownIp(),
  pid: number = process.pid,
): () => string {
  const host = Buffer.from(ip.split('.').map(Number)).toString('hex')
  const letters = Array.from({ length: 6 }, () => 'abcdef'[Math.floor(Math.random() * 6)])
  const tail = `${pid}${letters.join('')}`.slice(0, 7)
  let headMs = -1
  let head = ''
  return () => {
    const nowMs = Math.floor(clock.now())
    if (nowMs !== headMs) head = [host, String(nowMs).padStart(13, '0')].join('')
    headMs = nowMs
    number = number === lastNumber ? firstNumber : number + 1
    return head + (number + tail)
  }
}

function ownIp(): string {
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? [])
  const own = addresses.find(({ family, internal }) => family === 'IPv4' && !internal)
  return own?.address ?? '255.255.255.255'
}
