/** Loads sharding rules from the control plane or from a file. */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { AppContext } from '@settee/boot/internal'
import { isFields, isSetteeError, Literal, messageOf, readDataFile } from '@settee/kit/internal'
import { defineRules } from '../core/layout.ts'
import type { Rules } from '../core/rules.ts'
import { dbproxyError } from '../errors.ts'

type ControlPlaneAccess = Pick<AppContext, 'controlPlane' | 'token' | 'admission'>

const requestTimeoutMs = 10_000

/**
 * Loads the current version of a rule set that `settee apply` has stored. Later versions are not
 * followed. Nothing is cached for a start without the control plane, because outdated rules would
 * lose rows.
 *
 * ```ts
 * const pool = sharded({ rules: await loadRules(ctx, 'shop'), pools })
 * ```
 *
 * @throws SETTEE_DBPROXY_NO_RULES if the rule set does not exist, or the control plane does not
 *   respond within 10,000 ms.
 */
export async function loadRules(ctx: ControlPlaneAccess, name: string): Promise<Rules> {
  const { controlPlane, token, admission } = ctx
  try {
    const path = `/api/v1/sharding/rules/${encodeURIComponent(name)}`
    const response = await admission.fetch((await controlPlane.findUrl()) + path, {
      headers: token.isEmpty ? {} : { authorization: `Bearer ${token.reveal()}` },
      signal: AbortSignal.timeout(requestTimeoutMs),
    })
    const body = (await response.json()) as { rules: Rules; error?: { message: string } }
    if (!response.ok) throw new Error(body.error?.message ?? `status ${response.status}`)
    return defineRules(body.rules)
  } catch (cause) {
    const message = `the rule set "${name}" cannot be loaded from the control plane: ${messageOf(cause)}`
    throw dbproxyError('SETTEE_DBPROXY_NO_RULES', message, { cause })
  }
}

/**
 * Loads the rules that `--rules` names: a JSON or YAML file, a module that exports `rules`, or (for
 * a name without a dot or slash) an applied rule set.
 */
export async function findRules(ctx: ControlPlaneAccess, source: string): Promise<Rules> {
  if (source === '') {
    const message =
      'no sharding rules are given; pass --rules FILE, or --rules NAME after settee apply'
    throw dbproxyError('SETTEE_DBPROXY_BAD_OPTION', message)
  }
  if (!/[./\\]/.test(source)) return loadRules(ctx, source)
  try {
    return defineRules(await readRules(source))
  } catch (cause) {
    const isInvalid = isSetteeError(cause, 'SETTEE_DBPROXY_BAD_RULES')
    const prefix = isSetteeError(cause, 'SETTEE_CONFIG_BAD_FILE')
      ? ''
      : `${source}${isInvalid ? '' : ' cannot be read'}: `
    const message = prefix + messageOf(cause)
    throw dbproxyError(
      isInvalid ? 'SETTEE_DBPROXY_BAD_RULES' : 'SETTEE_DBPROXY_NO_RULES',
      message,
      {
        cause,
      },
    )
  }
}

/**
 * Resolves the literals of a parsed rules file without losing digits. A key of the type `text`
 * becomes a string, and so does an integer that a JavaScript number cannot hold.
 */
export function resolveRuleLiterals(value: unknown, isText = false): unknown {
  if (Array.isArray(value)) return value.map((item) => resolveRuleLiterals(item, isText))
  if (isFields(value)) {
    const hasTextKeys = 'type' in value && 'key' in value ? value['type'] === 'text' : isText
    return Object.fromEntries(
      Object.entries(value).map(([key, item]) => [
        key,
        resolveRuleLiterals(key === 'tables' ? (item ?? {}) : item, hasTextKeys),
      ]),
    )
  }
  if (typeof value === 'number')
    return isText || Math.abs(value) > Number.MAX_SAFE_INTEGER ? String(value) : value
  if (!(value instanceof Literal)) return value
  return isText || !value.isExact ? value.text : value.toValue()
}

async function readRules(path: string): Promise<Rules> {
  if (!/\.[cm]?[jt]s$/.test(path)) return resolveRuleLiterals(readDataFile(path).fields) as Rules
  const { rules } = (await import(pathToFileURL(resolve(path)).href)) as { rules?: Rules }
  if (rules === undefined)
    throw new Error('the module must contain export const rules = defineRules({ … })')
  return rules
}
