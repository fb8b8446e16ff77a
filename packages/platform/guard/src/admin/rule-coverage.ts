/** Compares the rules of an application with those that its instances have in force. */
import type { RuleCoverage } from '../api.ts'
import type { ApplicationName } from '../core/resource-stats.ts'
import { checkRules } from '../create-guard.ts'
import { ruleKinds, type Rules } from '../rules.ts'
import type { ServerState } from '../server/state.ts'

const sampleSize = 5

export function findCoverage(
  server: ServerState,
  name: ApplicationName,
  rules: Rules,
): RuleCoverage {
  const connectedIds = server.connectedIds()
  const reports = [...(server.stats.find(name, server.now())?.rulesByInstance ?? [])].filter(
    ([id]) => connectedIds.has(id),
  )
  const groups = Array.from(
    Map.groupBy(reports, ([, report]) => report.rules),
    ([active, members]) => ({
      texts: textsOf(active),
      ids: members.map(([id]) => id),
    }),
  )
  const gaps = ruleKinds.flatMap((kind) =>
    rules[kind].flatMap((rule, index) => {
      const text = JSON.stringify([kind, rule])
      const ids = groups.flatMap((group) => (group.texts.has(text) ? [] : group.ids)).toSorted()
      return ids.length === 0
        ? []
        : { kind, index, instanceCount: ids.length, sample: ids.slice(0, sampleSize) }
    }),
  )
  return { instanceCount: reports.length, gaps }
}

function textsOf(reported: Readonly<Record<string, readonly unknown[]>>): ReadonlySet<string> {
  const rules = withDefaults(reported)
  return new Set(
    ruleKinds.flatMap((kind) => (rules[kind] ?? []).map((rule) => JSON.stringify([kind, rule]))),
  )
}

/** An instance of another release may fill in other defaults, or have fields that this one refuses. */
function withDefaults(reported: Readonly<Record<string, readonly unknown[]>>): typeof reported {
  try {
    return checkRules(reported)
  } catch {
    return reported
  }
}
