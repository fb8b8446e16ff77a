/** Answers `settee access check` with the code that the listeners use. */
import type { AppContext } from '@settee/boot/internal'
import { openAccess, type Access } from '@settee/kit/internal'
import { describeDecision } from '../core/describe.ts'
import { rangeMember } from '../core/key-ranges.ts'
import { sectionOf } from '../core/rule-file.ts'
import type { Attempt, RuleSet } from '../core/rule-set.ts'
import { checkedMethodOf, checkedNameOf } from '../core/spellings.ts'
import { resourcesOf } from '../server/rule-audit.ts'

export function checkAttempt(ctx: AppContext, rules: RuleSet, written: Attempt) {
  const results = listChecks(ctx, written).map((attempt) => ({ attempt, ...rules.decide(attempt) }))
  const find = (outcome: string) => results.find((one) => one.outcome === outcome)
  const { attempt, outcome, rule } = find('refused') ?? find('wouldRefuse') ?? results[0]!
  const callers = [...(rule?.callers.entries ?? [])].map((one) =>
    rule!.isDenial ? `!${one}` : one,
  )
  return {
    outcome,
    message: describeDecision(attempt, { outcome, rule }),
    rule: rule ? { path: rule.path, files: [...rule.files], callers } : null,
  }
}

/** One use may need several rights. The module that enforces them shows which it would ask for. */
function listChecks(ctx: AppContext, written: Attempt): readonly Attempt[] {
  const { caller, action } = written
  const resource = checkedNameOf(action, written.resource)
  const isRange = sectionOf[action] === 'keys' && resource.endsWith('*')
  const member = isRange ? rangeMember : checkedMethodOf(written.member)
  const checks: Attempt[] = []
  const recorder: Access = {
    ...openAccess,
    permission(asked, name, part = '') {
      checks.push({ caller, action: asked, resource: name, member: part })
      return openAccess.permission(asked, name)
    },
  }
  for (const resources of resourcesOf(ctx)) resources.check?.(recorder, action, resource, member)
  return checks.length > 0 ? checks : [{ caller, action, resource, member }]
}
