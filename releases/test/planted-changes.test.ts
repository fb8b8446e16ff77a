/** The check of signatures reports each kind of breaking change, and no compatible one. */
import assert from 'node:assert/strict'
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '../src/releases.ts'
import { findBreaks } from '../src/signatures/breaks.ts'
import { emitDeclarations } from '../src/signatures/emit.ts'
import { openProgram } from '../src/signatures/program.ts'

const source = `
const brand: unique symbol = Symbol()
export const version = '1.0.0'
export interface Retry { limit?: number | string; onRetry?: (event: { attempt: number; cause?: Error }) => void }
export interface PayOptions { currency?: 'EUR' | 'USD'; retry?: Retry; tags?: readonly { name: string }[] }
export type Outcome = { kind: 'paid'; receipt: { id: string; note?: string } } | { kind: 'refused'; code: 'A' | 'B' }
export declare function pay(cents: number | bigint, options?: PayOptions): Promise<Outcome>
export interface Context { log(text: string | Error): void; readonly [brand]: true }
export declare function start(): Context
export declare function stop(context: Context): void
export interface Store { load(key: string): Promise<string | undefined> }
export declare function use(store: Store): void
export class Account<Owner extends { id: string }> {
  #cents = 0
  constructor(_owner: Owner, _limit = 5) {}
  map<Next>(_change: (owner: Owner) => Next): Account<Next & { id: string }> { throw this.#cents }
  static open(): Account<{ id: string }> { throw 0 }
}
export declare function close(account: Account<{ id: string }>): void
export declare function find(id: number): Map<string, { cents: number }>
export declare function find(id: string): undefined
export declare function unwrap<Value>(value: Value): Value extends string ? { text: Value } : never
`

/** The text before, the text after, and the report; a compatible change has none. */
const changes: readonly (readonly [string, string, ...string[]])[] = [
  ['number | bigint', 'number', 'pay(cents) no longer accepts bigint'],
  ['options?: PayOptions', 'options: PayOptions', 'pay(options) is newly required'],
  [', options?: PayOptions', '', 'pay(options) is removed'],
  ['store: Store', 'store: Store, name: string', 'use(name) is newly required'],
  ['_limit = 5', '_limit: number', 'Account(_limit) is newly required'],
  ['currency?:', 'currency:', 'pay(options).currency is newly required'],
  [
    ` | 'USD'`,
    '',
    'PayOptions.currency can no longer be "USD"',
    'pay(options).currency no longer accepts "USD"',
  ],
  [
    'limit?: number | string',
    'limit?: number',
    'pay(options).retry.limit no longer accepts string',
  ],
  ['limit?: number | string;', '', 'Retry.limit is removed', 'pay(options).retry.limit is removed'],
  [
    '{ name: string }',
    '{ name: string; rank: number }',
    'pay(options).tags[].rank is newly required',
  ],
  [
    'tags?: readonly',
    'tags?:',
    'pay(options).tags was readonly { name: string; }[] and is { name: string; }[]',
  ],
  [
    '; cause?: Error',
    '',
    'Retry.onRetry(event).cause is removed',
    'pay(options).retry.onRetry(event).cause is removed',
  ],
  ['; note?: string', '', 'Outcome.receipt.note is removed'],
  ['{ id: string; note', '{ id?: string; note', 'pay()<0>.receipt.id may now be absent'],
  ['Promise<Outcome>', 'Promise<Outcome | undefined>', 'pay()<0> may now be undefined'],
  [`'A' | 'B'`, `'A' | 'C'`, 'Outcome.code can no longer be "B"'],
  ['text: string | Error', 'text: string', 'start().log(text) no longer accepts Error'],
  ['{ load(', '{ save(): void; load(', 'use(store).save is newly required'],
  [
    'Promise<string | undefined>',
    'Promise<string>',
    'use(store).load()<0> no longer accepts undefined',
  ],
  [
    'Owner extends { id: string',
    'Owner extends { age: number; id: string',
    'Account<Owner>.age is newly required',
  ],
  ['static open', 'static create', 'Account.open is removed'],
  ['constructor(', 'private constructor(', 'Account can no longer be called'],
  ['{ cents: number }>', '{}>', 'find()<1>.cents is removed'],
  [
    'export declare function find(id: string): undefined',
    '',
    'find() was undefined and is Map<string, { cents: number; }>',
    'find(id) was string and is number',
  ],
  ['{ text: Value }', '{}', 'unwrap().text is removed'],
  ['export declare function use', 'declare function use', 'use is no longer exported as a value'],
  [
    'stop(context: Context',
    'stop(context: Context & { id: 1 }',
    'stop(context).id is newly required',
  ],
  ['1.0.0', '2.0.0'],
  [
    '=> Next): Account<Next & { id: string }>',
    '=> Next): Next extends symbol ? 0 : Account<Next & { id: string }>',
  ],
  ['number | bigint', 'number | bigint | string'],
  ['store: Store', 'store: Store, name?: string'],
  ['limit?:', 'delayMs?: number; limit?:'],
  [`'USD'`, `'USD' | 'CNY'`],
  ['attempt: number;', 'attempt: number; delayMs: number;'],
  ['{ id: string; note?', '{ id: string; at: Date; note'],
  [`'A' | 'B' }`, `'A' | 'B' | 'C' } | { kind: 'pending' }`],
  ['{ log(text: string', '{ name: string; log(text: number | string'],
  ['stop(context: Context', `stop(context: Pick<Context, 'log'>`],
  ['load(key: string)', 'close?(): void; load(key: string, signal: AbortSignal)'],
  ['#cents = 0', '#cents = 0; #isOpen = true; freeze(): void {}'],
  ['export interface Store {', 'export type Store = Source\ninterface Source {'],
]

/** One package has an entry point for each change, so that the compiler starts only twice. */
function writeCheckout(root: string, sources: readonly string[]): void {
  const folder = join(root, 'packages', 'bank')
  mkdirSync(join(folder, 'src'), { recursive: true })
  const manifest = { name: 'bank', type: 'module', exports: { './*': './src/*.ts' } }
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest))
  for (const [i, text] of sources.entries()) writeFileSync(join(folder, 'src', `${i}.ts`), text)
  mkdirSync(join(root, 'node_modules'))
  symlinkSync(folder, join(root, 'node_modules', 'bank'), 'junction')
}

async function findAllBreaks(): Promise<string[]> {
  using folder = createTemporaryFolder()
  const [before, after, declarations] = [
    join(folder.path, 'before'),
    join(folder.path, 'after'),
    join(folder.path, 'declarations'),
  ]
  writeCheckout(
    before,
    changes.map(() => source),
  )
  writeCheckout(
    after,
    changes.map(([from, to]) => source.replace(from, to)),
  )
  await emitDeclarations(before, declarations)
  using program = openProgram(after, ['1.0.0'], (_release, target) =>
    cpSync(declarations, target, { recursive: true }),
  )
  return findBreaks(program, '1.0.0')
}

const breaks = await findAllBreaks()

for (const [i, [from, to, ...expected]] of changes.entries()) {
  test(`replacing "${from}" by ${JSON.stringify(to)} ${expected.length > 0 ? 'is reported' : 'is compatible'}`, () => {
    assert.ok(source.includes(from))
    const prefix = `bank/${i} `
    const reported = breaks
      .filter((line) => line.startsWith(prefix))
      .map((line) => line.slice(prefix.length))
    assert.deepEqual(reported, expected)
  })
}
