/** Generates the heads and trailers of HTTP/2 exchanges: unusual, but accepted by real servers. */
import type { Dice } from '../dice.ts'
import type { Field } from './hpack.ts'

export type Kind = 'plain' | 'grpc' | 'connect' | 'extended connect'

/** These are sent as never indexed, which each proxy must keep. */
export const secretNames: ReadonlySet<string> = new Set(['x-secret', 'x-token-bin'])
/** Stands for the scheme of the client's connection. */
export const ownScheme = 'own'

const methods = ['GET', 'GET', 'POST', 'POST', 'PUT', 'DELETE', 'HEAD', 'OPTIONS', 'PURGE', 'get']
const paths = [
  ['/', '/orders/42', '/a//b/', '//a', '/a%2Fb', '/%61dmin%7e', '/a;v=1/b', '/a\\b', '/...'],
  ['/caf%C3%A9', '/caf\xc3\xa9', '/a|b{c}^"', '/.well-known/x', '/a:b@c', `/${'p'.repeat(5000)}`],
].flat()
const queries = ['', '', '', '?', '?a=1&a=2', '?to=/../x', '?%zz=%', '?a[]=\xe4&b=?', '?a=%20+b']
const authorities = [
  ['shop.example', 'shop.example', 'Shop.Example:8080', 'shop.example.', 'a_b', 'shop:'],
  ['[::1]:80', '[fe80::1%25eth0]:80', '10.0.0.5:8080,10.0.0.6:8080', 'services%2Forders'],
  ['orders.shop:grpc', '%2Frun%2Fapp.sock', ':8080', "a+b!$&'()*;="],
].flat()
const statuses = [200, 200, 200, 201, 204, 205, 206, 299, 302, 304, 404, 413, 421, 502, 503, 999]
const names = [
  ['x-a', 'x-a', 'x-b', 'x_c', 'cookie', 'cookie', 'set-cookie', 'set-cookie', 'link', 'etag'],
  ['authorization', 'proxy-authorization', 'user-agent', 'date', 'server', 'via', '7', '42'],
  ['__proto__', 'constructor', 'length', "!#$%&'*+.^`|~", ...secretNames],
].flat()
const values = [
  ['1', 'a=1', 'b=2; c=3', '', '', 'a, b', '"x,y"', 'a\tb  c', 'caf\xc3\xa9', '\x80\xff', '\xa0'],
  ['ends in a space ', '\tstarts with a tab', 'v'.repeat(5000)],
].flat()

export function createField(name: string, value: string): Field {
  return { name, value, isNeverIndexed: secretNames.has(name) }
}

export function generateFields(dice: Dice): Field[] {
  const fields = dice.repeat(0, 6, () => createField(dice.pick(names), dice.pick(values)))
  if (dice.chance(0.02)) fields.push(createField('x-large', 'L'.repeat(20_000)))
  if (dice.chance(0.02)) fields.push(...dice.repeat(150, 150, (at) => createField(`x-${at}`, 'm')))
  return fields
}

export function generateRequestHead(dice: Dice, kind: Kind): Field[] {
  if (kind === 'connect') {
    const pseudo = [createField(':method', 'CONNECT'), createField(':authority', 'db.example:5432')]
    return [...dice.shuffle(pseudo), ...generateFields(dice)]
  }
  const authority = dice.pick(authorities)
  const hostForm = kind === 'extended connect' ? '' : dice.pick(['', '', '', 'only', 'both'])
  const pseudo: Record<string, string> = {
    ...generateTarget(dice, kind),
    ':scheme': dice.chance(0.03) ? 'ftp' : ownScheme,
    ...(hostForm !== 'only' && { ':authority': authority }),
  }
  const regular: Record<string, string> = {
    ...(hostForm !== '' && { host: authority }),
    ...(kind === 'grpc' && generateGrpcHeaders(dice)),
    ...(dice.chance(0.1) && { te: dice.pick(['trailers', 'trailers', 'Trailers']) }),
    ...(dice.chance(0.05) && { expect: '100-continue' }),
    ...(dice.chance(0.02) && { 'http2-settings': 'AAMAAABk' }),
    ...(dice.chance(0.1) && { 'x-forwarded-for': '192.0.2.1', 'x-forwarded-proto': 'wss' }),
  }
  return [
    ...dice.shuffle(toFields(pseudo)),
    ...dice.shuffle([...toFields(regular), ...generateFields(dice)]),
  ]
}

function generateTarget(dice: Dice, kind: Kind): Record<string, string> {
  if (kind === 'grpc') {
    return { ':method': 'POST', ':path': dice.pick(['/shop.Bank/pay', '/Bank/$invoke', '/a/b/c']) }
  }
  const path = dice.pick(paths) + dice.pick(queries)
  if (kind !== 'plain') return { ':method': 'CONNECT', ':protocol': 'websocket', ':path': path }
  const method = dice.pick(methods)
  return { ':method': method, ':path': method === 'OPTIONS' && dice.chance(0.5) ? '*' : path }
}

function generateGrpcHeaders(dice: Dice): Record<string, string> {
  return {
    'content-type': dice.pick(['application/grpc', 'application/grpc+proto']),
    te: 'trailers',
    ...(dice.chance(0.3) && { 'grpc-timeout': dice.pick(['1H', '3600000m', '99999999H']) }),
  }
}

export function generateInterimHead(dice: Dice): Field[] {
  return [createField(':status', dice.pick(['100', '102', '103'])), ...generateFields(dice)]
}

export function generateResponseHead(dice: Dice, kind: Kind): Field[] {
  const status = kind !== 'plain' && dice.chance(0.9) ? 200 : dice.pick(statuses)
  const type = kind === 'grpc' && status === 200 ? { 'content-type': 'application/grpc' } : {}
  return [...toFields({ ':status': String(status), ...type }), ...generateFields(dice)]
}

export function generateGrpcStatus(dice: Dice): Field[] {
  const message = dice.pick(['no funds', 'caf%C3%A9 100%', 'declined: ', ''])
  return toFields({
    'grpc-status': dice.pick(['0', '0', '1', '4', '8', '13', '14', '99']),
    ...(dice.chance(0.5) && { 'grpc-message': message }),
  })
}

function toFields(record: Record<string, string | undefined>): Field[] {
  return Object.entries(record).map(([name, value]) => createField(name, value!))
}
