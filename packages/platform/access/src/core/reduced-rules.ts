/**
 * The rules for providers, sidecars and gateways of release 0.2.0. These enforce only `call`, refuse
 * unknown sections, and take `!reports` for a name. So they get lists without denials, in which a
 * wildcard that overlaps a denial is replaced with the known callers that it admits.
 */
import { CallerList } from './patterns.ts'
import { anonymous, splitCallers, type RuleFile } from './rule-file.ts'
import { RuleIndex, type NamedRuleFile } from './rule-set.ts'

export interface ReducedRules {
  readonly files: readonly NamedRuleFile[]
  /** Whether they refuse some callers that the full rules admit. */
  readonly isStricter: boolean
}

/** The list for one contract or method, and the file that a refusal names. */
interface Place {
  readonly file: string
  readonly contract: string
  readonly method: string | undefined
  readonly admitted: readonly string[]
  readonly denied: readonly string[]
}

/**
 * @param services the owners of tokens.
 * @param maxLength the limit of the lists' length as JSON. Beyond it, wildcards are only removed.
 */
export function reduceRules(
  files: readonly NamedRuleFile[],
  services: readonly string[],
  maxLength: number,
): ReducedRules {
  const { true: monitored = [], false: enforced = [] } = Object.groupBy(
    files,
    ({ rules }) => `${rules.mode === 'monitor'}`,
  )
  const [index, monitoredIndex] = [new RuleIndex(enforced), new RuleIndex(monitored)]
  const known = [...new Set([...services, ...listCallers(files)])].toSorted()
  const narrower = new Narrower(known, maxLength)
  const contractsByFile = new Map<string, Map<string, Contract>>()
  for (const place of [...listPlaces(index, known), ...listPlaces(monitoredIndex, known)]) {
    const isMonitored = monitored.some(({ name }) => name === place.file)
    const call = narrower.narrow(place, isMonitored)
    const contracts = contractsByFile.get(place.file) ?? new Map<string, Contract>()
    const contract = contracts.get(place.contract) ?? {}
    if (place.method === undefined) contract.call = call
    else contract.methods = { ...contract.methods, [place.method]: { call } }
    contractsByFile.set(place.file, contracts.set(place.contract, contract))
  }
  const reduced = files.map(({ name, rules: { mode = 'enforce', proxies = [] } }) => {
    const { admitted } = splitCallers(proxies)
    const rules: RuleFile = {
      mode,
      contracts: Object.fromEntries(contractsByFile.get(name) ?? []),
      proxies: narrower.narrow({ admitted, denied: [...index.deniedProxies.entries] }, false),
    }
    return { name, rules }
  })
  return { files: reduced, isStricter: narrower.hasNarrowed }
}

interface Contract {
  call?: readonly string[]
  methods?: Record<string, { readonly call: readonly string[] }>
}

function listCallers(files: readonly NamedRuleFile[]): readonly string[] {
  return files.flatMap(({ rules }) =>
    Object.values(rules.contracts ?? {})
      .flatMap((contract) => [contract, ...Object.values(contract.methods ?? {})])
      .flatMap(({ call = [] }) => call.map((entry) => entry.replace(/^!+/, ''))),
  )
}

/** Every place at which the admitted or the denied callers change. */
function listPlaces(index: RuleIndex, known: readonly string[]): readonly Place[] {
  const { admissions, denials } = index
  const sites = new Set(known.flatMap((name) => /@.+/.exec(name) ?? []))
  const everybody = ['*', anonymous, ...sites.values().map((site) => `*${site}`)]
  return [...new Set(index.listPatterns('call'))].flatMap((contract) => {
    const methods = [admissions, denials]
      .flatMap((table) => table.matchResource('call', contract))
      .flatMap((one) => one.methods.patterns)
    return [undefined, ...new Set(methods)].flatMap((method) => {
      const target = { action: 'call', resource: contract, member: method ?? '' } as const
      const [[admission], denying] = [admissions.match(target), denials.match(target)]
      const [file] = (admission ?? denying[0])?.files ?? []
      if (file === undefined) return []
      const admitted = admission ? [...admission.callers.entries] : everybody
      const denied = denying.flatMap(({ callers }) => [...callers.entries])
      return { file, contract, method, admitted, denied }
    })
  })
}

/** Removes denied callers from lists. */
class Narrower {
  hasNarrowed = false
  readonly #known: readonly string[]
  #remainingLength: number

  constructor(known: readonly string[], maxLength: number) {
    this.#known = known.filter((name) => /^[^*@]/.test(name) && !name.includes('*'))
    this.#remainingLength = maxLength
  }

  narrow({ admitted, denied }: Pick<Place, 'admitted' | 'denied'>, isMonitored: boolean): string[] {
    const denials = new CallerList().add(denied)
    if (denied.length > 0 && !isMonitored && admitted.some((entry) => entry.includes('*')))
      this.hasNarrowed = true
    const entries = admitted.flatMap((entry) => {
      if (!entry.includes('*')) return denials.includes(entry) ? [] : entry
      if (!denied.some((one) => overlap(entry, one))) return entry
      if (this.#remainingLength <= 0) return []
      const wildcard = new CallerList().add([entry])
      const names = this.#known.filter((name) => wildcard.includes(name) && !denials.includes(name))
      this.#remainingLength -= JSON.stringify(names).length
      return names
    })
    return [...new Set(entries)]
  }
}

/** Whether some caller matches both a wildcard and another entry. */
function overlap(wildcard: string, entry: string): boolean {
  if (!entry.includes('*')) return new CallerList().add([wildcard]).includes(entry)
  const [[one, oneSite], [other, otherSite]] = [wildcard.split('*'), entry.split('*')]
  return oneSite === otherSite && (one!.startsWith(other!) || other!.startsWith(one!))
}
