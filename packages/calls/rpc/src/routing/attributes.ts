/**
 * The parameters of a provider's URL that affect routing, with the names that SOFARPC and Dubbo use.
 *
 *                     SOFARPC                         Dubbo
 *     weight          weight, _WEIGHT                 weight
 *     warm-up         warmupTime, _WARMUPTIME         warmup; 10 minutes if only `timestamp` is set
 *     first weight    warmupWeight, _WARMUPWEIGHT
 *     start time      startTime                       timestamp
 *     zone                                            zone
 *     tag                                             dubbo.tag
 */

export interface ProviderAttributes {
  /** The provider's share of the calls, relative to the other providers; 0 means no calls. */
  readonly weight: number
  /** How long the weight takes to rise from `warmUpWeight` to `weight`, in ms; 0 without warm-up. */
  readonly warmUpMs: number
  readonly warmUpWeight: number
  /**
   * Identifies one run of the provider. It comes from the provider's clock, so it is only tested
   * for equality.
   */
  readonly startTime: string
  /** Empty if the provider has none. */
  readonly zone: string
  /** Empty if the provider has none. */
  readonly tag: string
  /** Set for a sidecar, which gets the calls of every tag and chooses their providers. */
  readonly isSidecar?: true
}

export const sidecarParameter = 'settee.sidecar'

/** Set by every provider, so that a caller of 0.4.0 sends proofs that expire. @format */
export const expiringProofsParameter = 'proofs'

export const defaultWeight = 100
const dubboWarmUpMs = 600_000
const maxJavaInt = 2 ** 31 - 1
/** A warm-up raises the weight in this many steps. */
const warmUpSteps = 50

/** Never throws, because the URL may come from any registry client. An invalid number is ignored. */
export function readAttributes(parameters: URLSearchParams): ProviderAttributes {
  const readNumber = (...names: string[]): number | undefined => {
    const text = names.map((name) => parameters.get(name) ?? '').find((one) => /^-?\d+$/.test(one))
    return text === undefined ? undefined : Math.min(Math.max(Number(text), 0), maxJavaInt)
  }
  const warmUpMs = readNumber('warmupTime', '_WARMUPTIME', 'warmup')
  return {
    weight: readNumber('weight', '_WEIGHT') ?? defaultWeight,
    warmUpMs: warmUpMs ?? (parameters.has('timestamp') ? dubboWarmUpMs : 0),
    warmUpWeight: readNumber('warmupWeight', '_WARMUPWEIGHT') ?? 0,
    startTime: parameters.get('startTime') ?? parameters.get('timestamp') ?? '',
    zone: parameters.get('zone') ?? '',
    tag: parameters.get('dubbo.tag') ?? '',
    ...(parameters.has(sidecarParameter) && { isSidecar: true }),
  }
}

/** Returns the URL parameters of a provider, for callers in Settee, SOFARPC and Dubbo. */
export function writeAttributes(
  attributes: Omit<ProviderAttributes, 'warmUpWeight'>,
): Record<string, string> {
  const { weight, warmUpMs, startTime, zone, tag } = attributes
  const warmUp = String(Math.ceil(warmUpMs))
  return {
    weight: String(weight),
    // Dubbo assumes a warm-up for every provider that has a `timestamp`.
    ...(warmUpMs > 0 && {
      warmupTime: warmUp,
      // SOFARPC has no ramp. It uses this weight until the warm-up ends.
      warmupWeight: String(Math.ceil(weight / 10)),
      startTime,
      warmup: warmUp,
      timestamp: startTime,
    }),
    ...(zone !== '' && { zone }),
    ...(tag !== '' && { 'dubbo.tag': tag }),
  }
}

/** Returns the weight of a provider that the caller has known for `ageMs`. */
export function weightAt(attributes: ProviderAttributes, ageMs: number): number {
  const { weight, warmUpMs, warmUpWeight } = attributes
  if (ageMs >= warmUpMs) return weight
  const firstWeight = Math.min(Math.max(warmUpWeight, weight / warmUpSteps), weight)
  return firstWeight + ((weight - firstWeight) * ageMs) / warmUpMs
}

/** Returns the time after which {@link weightAt} should be read again; Infinity after the warm-up. */
export function nextWeightInMs({ warmUpMs }: ProviderAttributes, ageMs: number): number {
  return ageMs >= warmUpMs ? Infinity : Math.min(warmUpMs / warmUpSteps, warmUpMs - ageMs)
}
