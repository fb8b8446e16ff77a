/** The kinds of file that have a schema. Each loads its package only when it is asked for. */

/** `name` is that of the outermost KCL schema. */
type Kind = readonly [name: string, load: () => Promise<object>]

export const kinds: ReadonlyMap<string, Kind> = new Map<string, Kind>([
  [
    'access',
    ['Access', async () => (await import('@settee/access/internal')).createRuleFileSchema()],
  ],
  ['apply', ['Apply', async () => (await import('./apply-schema.ts')).createApplySchema()]],
  [
    'sidecar',
    ['Sidecar', async () => (await import('@settee/mesh/internal/schema')).sidecarSchema],
  ],
  [
    'gateway',
    ['Gateway', async () => (await import('@settee/gateway/internal/schema')).gatewaySchema],
  ],
])
