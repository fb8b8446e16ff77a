/** Where Envoy and the sidecar differ in plain TCP. */
import type { StreamScript } from '../../../../packages/sidecars/mesh/test/differential/tcp.ts'
import type { KnownDifference } from './known.ts'

export const tcpDifferences: readonly KnownDifference<StreamScript, unknown>[] = [
  {
    subject: 'Bytes directly before a reset',
    avoid: (script) =>
      script.map((step) => (step.action === 'reset' ? { ...step, text: '' } : step)),
  },
]
