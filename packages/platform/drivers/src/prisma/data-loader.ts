/**
 * Makes one Prisma client send each query in the async context of its caller.
 *
 * Prisma's data loader collects the batches, the statements of interactive transactions and the
 * `findUnique` calls of one tick, and sends them all in the context of the first. Client extensions
 * run before the loader and driver adapters after it, so neither can carry a context across it.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { branchXid, currentContext } from '@settee/kit/internal'
import { branchError, driverError } from '../errors.ts'
import { scopeOf } from '../guard/barrier-scope.ts'
import { guardWrites } from '../guard/install.ts'
import { trackPrismaClient } from '../lazy/prisma.ts'
import { allowAdapter } from './adapter-check.ts'

interface LoaderRequest {
  readonly transaction?: { readonly kind: string }
}

/** The private members of Prisma 7 that Settee replaces. */
interface DataLoader {
  request: (request: LoaderRequest) => unknown
  readonly options: {
    singleLoader: (request: LoaderRequest) => unknown
    batchLoader: (requests: readonly LoaderRequest[]) => unknown
    /** Requests with the same key are sent together. One without a key is sent immediately. */
    batchBy: (request: LoaderRequest) => string | undefined
  }
}

interface PrismaInternals {
  readonly $transaction?: unknown
  readonly _clientVersion?: unknown
  readonly _engineConfig?: { readonly adapter?: { readonly externalPool?: unknown } }
  readonly _requestHandler?: { readonly dataloader?: Partial<DataLoader> }
}

/** Earlier releases call the adapter from a native engine, which has no async context. */
const oldestMajorVersion = 7

const boundLoaders = new WeakSet<DataLoader>()

/** Also binds the clients that `$extends` derives, because they share the loader. */
export function bindPrismaClient(client: unknown): void {
  const loader = findLoader(Object(client) as PrismaInternals)
  if (boundLoaders.has(loader)) return
  checkAdapter(client as PrismaInternals)
  boundLoaders.add(loader)
  guardWrites()
  allowAdapter((client as PrismaInternals)._engineConfig?.adapter ?? {})
  trackPrismaClient(client as object)
  const { request: enqueue, options } = loader
  const { singleLoader, batchLoader, batchBy } = options
  const callers = new WeakMap<LoaderRequest, (send: () => unknown) => unknown>()
  loader.request = (request) => {
    callers.set(request, AsyncLocalStorage.snapshot())
    return enqueue.call(loader, request)
  }
  const sendAsCaller = (request: LoaderRequest, send: () => unknown): unknown => {
    const runAsCaller = callers.get(request)
    // A request may have been queued before the client was bound.
    return runAsCaller === undefined ? send() : runAsCaller(send)
  }
  options.singleLoader = (request) => sendAsCaller(request, () => singleLoader(request))
  options.batchLoader = (requests) => sendAsCaller(requests[0]!, () => batchLoader(requests))
  options.batchBy = (request) => {
    const key = batchBy(request)
    // A batch is one local transaction, and must not be split.
    if (!key || request.transaction?.kind === 'batch') return key
    return `${key} ${branchXid() ?? ''} ${scopeOf(currentContext())?.id ?? ''}`
  }
}

/** Only the adapter of `pg` shows its pool. The guard refuses the writes of any unwrapped pool. */
function checkAdapter(client: PrismaInternals): void {
  if (client._engineConfig?.adapter?.externalPool !== null) return
  throw branchError(
    'SETTEE_TX_BAD_OPTION',
    'the adapter of this Prisma client opens its own pool, whose writes no rollback could undo; ' +
      'write new PrismaPg(at(tx, new pg.Pool({ connectionString })))',
  )
}

function findLoader(client: PrismaInternals): DataLoader {
  if (typeof client.$transaction !== 'function') {
    throw branchError(
      'SETTEE_TX_BAD_OPTION',
      'atPrisma() takes a Prisma client; write atPrisma(new PrismaClient({ adapter }))',
    )
  }
  const version = typeof client._clientVersion === 'string' ? client._clientVersion : 'unknown'
  const loader = client._requestHandler?.dataloader
  const { singleLoader, batchLoader, batchBy } = loader?.options ?? {}
  const members = [loader?.request, singleLoader, batchLoader, batchBy]
  const isKnown = members.every((member) => typeof member === 'function')
  if (isKnown && Number.parseInt(version, 10) >= oldestMajorVersion) return loader as DataLoader
  throw driverError(
    'SETTEE_DRIVER_UNSUPPORTED',
    `atPrisma() cannot keep the queries of "@prisma/client" (version ${version}) in their own ` +
      'global transactions; run npm install @prisma/client@7.10 prisma@7.10, and generate the client again',
  )
}
