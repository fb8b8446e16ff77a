/** The handlers of a TCC action that this site exports. They run in the provider, not in a gateway. */
import { checkOptionNames, currentCaller, type Access } from '@settee/kit/internal'
import { barrier, type BarrierDatabase } from '@settee/tx/internal/client'
import {
  barrierDatabaseOf,
  type BarrierConnection,
  type BarrierDriver,
} from '@settee/tx/internal/resource'
import { gatewayError } from '../errors.ts'
import { actionKeyHeader } from '../types.ts'
import { actionFlagsHeader, type ActionFlag } from './action-headers.ts'
import { siteOfKey } from './keys.ts'
import { otherOwnerError } from './other-owner.ts'
import { isSameRequest, PendingTable, type TriedAction } from './pending-table.ts'

/** The second argument of try, confirm and cancel. */
export interface GatewayTccStep<Connection> {
  /** The connection of a local transaction. Only the changes made through it happen exactly once. */
  readonly db: Connection
  /** The same in try, confirm and cancel. It ends with the key in the audit logs of both sites. */
  readonly key: string
  /** The site whose transaction the action has joined, by the name that it had at the try. */
  readonly site: string
}

/** The functions of {@link gatewayTcc}. They fail by throwing, which undoes their changes. A try also fails by returning `false`. */
export interface GatewayTccDefinition<Connection, Request, Result> {
  readonly try: (request: Request, step: GatewayTccStep<Connection>) => Result | PromiseLike<Result>
  /** Receives the request of the try. It is retried until it succeeds. */
  readonly confirm: (request: Request, step: GatewayTccStep<Connection>) => unknown
  /** Receives the request of the try, and runs only if that try has committed. It is retried too. */
  readonly cancel: (request: Request, step: GatewayTccStep<Connection>) => unknown
}

interface ArrivedCall {
  readonly attachments: Readonly<Record<string, string>>
}

/** Handlers for `serve`. Declare confirm and cancel as `method<string, void>()`. */
export interface GatewayTccHandlers<Request, Result> {
  readonly try: (request: Request, call: ArrivedCall) => Promise<Result>
  readonly confirm: (key: string, call: ArrivedCall) => Promise<void>
  readonly cancel: (key: string, call: ArrivedCall) => Promise<void>
}

type ConnectionOf<Database> =
  Database extends BarrierDatabase<infer Connection> ? Connection : BarrierConnection<Database>

const phases = { try: true, confirm: true, cancel: true }

/**
 * Returns the handlers of a TCC action for the transactions of other sites. A barrier in `database`
 * skips repeated calls and empty rollbacks, and refuses a try that arrives after its cancel.
 *
 * ```ts
 * const charge = gatewayTcc(ctx, pool, {
 *   try: ({ account, cents }: Charge, { db }) => hold(db, account, cents),
 *   confirm: ({ account, cents }, { db }) => settle(db, account, cents),
 *   cancel: ({ account, cents }, { db }) => release(db, account, cents),
 * })
 * return { charge: charge.try, confirmCharge: charge.confirm, cancelCharge: charge.cancel }
 * ```
 *
 * @param database a SQL database as for `barrier`, with its table and that of `pendingActionDdl`.
 */
export function gatewayTcc<
  Database extends BarrierDriver | BarrierDatabase<unknown>,
  Request,
  Result,
>(
  ctx: { readonly access: Access },
  database: Database,
  definition: GatewayTccDefinition<ConnectionOf<Database>, Request, Result>,
): GatewayTccHandlers<Request, Result> {
  const badConfig = (text: string) => gatewayError('SETTEE_GATEWAY_BAD_CONFIG', text)
  checkOptionNames('gatewayTcc()', definition, phases, badConfig)
  if (Object.keys(phases).some((name) => typeof definition[name as 'try'] !== 'function')) {
    throw badConfig('gatewayTcc() needs the functions try, confirm and cancel')
  }
  const sql = barrierDatabaseOf(database) as BarrierDatabase<ConnectionOf<Database>>
  const once = barrier(sql)
  const pending = new PendingTable(sql)

  async function runTry(request: Request, call: ArrivedCall): Promise<Result> {
    const { key, site } = readKey(ctx.access, call)
    // The function may change its argument, but confirm and cancel receive what has arrived.
    const arrived = structuredClone(request)
    let result: unknown
    const hasRun = await once(key, async (db) => {
      result = await definition.try(request, { db, key, site })
      if (result === false)
        throw gatewayError('SETTEE_GATEWAY_ACTION_FAILED', 'the try has returned false')
      await pending.insert(db, key, { request: arrived, result })
    })
    if (hasRun) return result as Result
    let first!: TriedAction
    await sql.transaction(async (db) => void (first = await pending.read(db, key)))
    if (!hasFlag(call, 'repeat') || isSameRequest(first.request, arrived))
      return first.result as Result
    throw gatewayError(
      'SETTEE_GATEWAY_ACTION_REFUSED',
      'an earlier try of this transaction had the same idempotency key and another request; give each call its own key',
    )
  }

  /** The cancel of a try under another name would otherwise count as an empty rollback. */
  async function checkOwner(key: string): Promise<void> {
    let otherKey: string | undefined
    await sql.transaction(async (db) => void (otherKey = await pending.findOtherKey(db, key)))
    if (otherKey !== undefined) throw otherOwnerError(siteOfKey(otherKey)!)
  }

  async function end(phase: 'confirm' | 'cancel', call: ArrivedCall): Promise<void> {
    const { key, site } = readKey(ctx.access, call)
    if (hasFlag(call, 'search')) await checkOwner(key)
    const follows = phase === 'confirm' ? { confirms: key } : { undoes: key }
    await once({ idempotencyKey: `${key}:${phase}`, ...follows }, async (db) => {
      const { request } = await pending.read(db, key)
      await definition[phase](request as Request, { db, key, site })
      await pending.delete(db, key)
    })
  }

  return {
    try: runTry,
    confirm: (_key, call) => end('confirm', call),
    cancel: (_key, call) => end('cancel', call),
  }
}

function hasFlag({ attachments }: ArrivedCall, flag: ActionFlag): boolean {
  return attachments[actionFlagsHeader]?.split(',').includes(flag) === true
}

/** Once the rules name a proxy, only a proxy can present a key, and only for the key's site or its successor. */
function readKey(access: Access, call: ArrivedCall): { key: string; site: string } {
  const key = call.attachments[actionKeyHeader] ?? ''
  const site = siteOfKey(key)
  if (site === undefined) {
    throw gatewayError(
      'SETTEE_GATEWAY_ACTION_REFUSED',
      'this method is part of a TCC action for other sites, but the call has no valid key; call ' +
        'it through a gateway whose export lists it under "tcc"',
    )
  }
  const caller = currentCaller()
  const isAllowed =
    caller?.verifiedBy === 'proxy'
      ? caller.name.endsWith(`@${site}`) || hasFlag(call, 'renamed')
      : access.hasProxies !== true
  if (isAllowed) return { key, site }
  throw gatewayError(
    'SETTEE_GATEWAY_ACTION_REFUSED',
    `"${caller?.name ?? 'anonymous'}" cannot use a key of the site "${site}"; only a gateway that ` +
      'the access rules list under "proxies" can',
  )
}
