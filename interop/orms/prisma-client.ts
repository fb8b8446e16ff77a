/**
 * Generates and opens clients of Prisma 7. Its command line wants a schema engine, which it would
 * download; generating a client needs none, so that any program stands in for it.
 */
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, mkdirSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { promisify } from 'node:util'

type Provider = 'postgresql' | 'mysql'

type Model = Record<
  'create' | 'createMany' | 'update' | 'delete' | 'findUnique',
  (call: object) => Promise<unknown>
>

/** What the tests use of a generated client. */
export interface GeneratedClient {
  $transaction<Result>(
    work: ((local: GeneratedClient) => Promise<Result>) | Promise<unknown>[],
    options?: object,
  ): Promise<Result>
  $queryRawUnsafe(text: string): Promise<unknown>
  $executeRaw(text: TemplateStringsArray, ...values: unknown[]): Promise<unknown>
  $extends(extension: object): GeneratedClient
  $disconnect(): Promise<void>
  readonly account: Model
  readonly entry: Model
  readonly post: Model
}

const require = createRequire(import.meta.url)
const classes: Partial<Record<Provider, new (options: object) => GeneratedClient>> = {}

/** Each process has a folder of its own, because test files run in parallel. */
async function generate(provider: Provider): Promise<new (options: object) => GeneratedClient> {
  const parent = join(import.meta.dirname, 'generated')
  mkdirSync(parent, { recursive: true })
  const folder = mkdtempSync(join(parent, provider))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  const schema = join(folder, 'schema.prisma')
  writeFileSync(schema, readFileSync(join(import.meta.dirname, `prisma/${provider}.prisma`)))
  const env = {
    NODE_OPTIONS: '',
    PRISMA_SCHEMA_ENGINE_BINARY: '/bin/true',
    CHECKPOINT_DISABLE: '1',
  }
  await promisify(execFile)(
    process.execPath,
    [require.resolve('prisma/build/index.js'), 'generate', '--schema', schema],
    { cwd: import.meta.dirname, env: { ...process.env, ...env } },
  )
  return require(join(folder, 'client')).PrismaClient
}

export async function createPrisma(provider: Provider, adapter: object): Promise<GeneratedClient> {
  const PrismaClient = (classes[provider] ??= await generate(provider))
  // Its own limits of 2 and 5 s are too short for a busy machine.
  return new PrismaClient({ adapter, transactionOptions: { maxWait: 60_000, timeout: 60_000 } })
}
