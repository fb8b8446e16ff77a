/**
 * Refuses a Prisma client on a wrapped pool if neither `atPrisma` nor the tracing hook keeps its
 * queries in their callers' transactions. Settee never sees such a client, but it sees the driver
 * adapter, which a client calls only within a span of its tracer.
 */
import { currentContext } from '@settee/kit/internal'
import { override } from '../caller-context.ts'
import { branchError } from '../errors.ts'
import { hookMethod, roleOf, type Method } from '../guard/handles.ts'
import { hasPrismaCalledHook } from './tracing-hook.ts'

const boundKey: unique symbol = Symbol.for('settee.prisma.isBound')

/** What `connect` of `PrismaPg` and `PrismaMariaDb` returns. */
type Adapter = Record<(typeof methodNames)[number], Method> & { readonly client?: object }
const methodNames = ['queryRaw', 'executeRaw', 'startTransaction'] as const

/** @param factory the `adapter` of a client that `atPrisma` has bound. */
export function allowAdapter(factory: object): void {
  override(factory, boundKey, true)
}

export function guardPrismaAdapter(exports: Record<string, { readonly prototype: object }>): void {
  hookMethod(
    (exports['PrismaPg'] ?? exports['PrismaMariaDb'])!.prototype,
    'connect',
    (connect) =>
      async function (this: object, ...args: unknown[]) {
        const adapter = (await connect.apply(this, args)) as Adapter
        for (const name of methodNames) override(adapter, name, check(this, adapter, adapter[name]))
        return adapter
      },
  )
}

function check(factory: object, adapter: Adapter, method: Method): Method {
  return (...args: unknown[]) => {
    const isSafe =
      currentContext().xid === undefined || boundKey in factory || hasPrismaCalledHook()
    if (isSafe || roleOf(adapter.client ?? {}) !== 'wrapped') return method.apply(adapter, args)
    return Promise.reject(
      branchError(
        'SETTEE_TX_BAD_OPTION',
        'this Prisma client could send the queries of one request in the global transaction of ' +
          'another, because it is not of Prisma 7 or its tracer has been replaced; write ' +
          'atPrisma(new PrismaClient({ adapter })), with atPrisma from settee/at/orm',
      ),
    )
  }
}
