/** `settee mesh intercept`. */
import { defineCommand, print, usageError, type Command } from '@settee/boot/cli'
import { applyRules, removeRules } from './kernel.ts'
import { interceptOptions } from './options.ts'
import { readPlan, type InterceptFlags } from './plan.ts'
import { formatRouting, formatRules, nftTable, routedFamiliesOf } from './rules.ts'

export const interceptCommand: Command = defineCommand({
  words: 'mesh intercept',
  arguments: 'print|apply|remove',
  summary: 'Print, apply or remove the nftables rules that divert TCP to a sidecar.',
  details: `  settee mesh intercept print --outbound-port 15001 --sidecar-uid 1337
  settee mesh intercept apply --inbound-port 15006 --inbound-include-ports 8080
  settee mesh intercept remove

apply and remove change the network namespace in which they run, and need nft
and CAP_NET_ADMIN. apply replaces the table "${nftTable}" in one step.

Lists are comma-separated: 80,9000-9100 or 10.0.0.0/8,fd00::/8. An exclusion wins
over an inclusion. Loopback and existing connections are never intercepted.`,
  options: interceptOptions,
  run: async ({ positional, options }) => print(runIntercept(positional, options)),
})

/** Returns the text to print. */
export function runIntercept(positional: readonly string[], flags: InterceptFlags): string {
  const action = positional.join(' ')
  if (action === 'remove') {
    removeRules()
    return 'New connections are not intercepted.'
  }
  if (action !== 'print' && action !== 'apply') {
    throw usageError('Give exactly one of the actions print, apply and remove.')
  }
  const plan = readPlan(flags)
  if (action === 'apply') {
    applyRules(plan)
    return `Applied the table "${nftTable}" for ${plan.mode}.`
  }
  const routing = routedFamiliesOf(plan)
    .flatMap((family) => Object.values(formatRouting(family, plan.mark)))
    .map((words) => `#   ip ${words}\n`)
  const note = routing.length === 0 ? '' : `# Run these commands first:\n${routing.join('')}`
  return note + formatRules(plan).trimEnd()
}
