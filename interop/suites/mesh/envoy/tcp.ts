/** Where Envoy and the sidecar differ in plain TCP. */
import type { StreamScript } from '../../../../packages/sidecars/mesh/test/differential/tcp.ts'
import type { KnownDifference } from './known.ts'

export const tcpDifferences: readonly KnownDifference<StreamScript, unknown>[] = [
  {
    subject: 'Bytes directly before a reset',
    avoid: (script) =>
      withFirstByte(script).map((step) => (step.action === 'reset' ? { ...step, text: '' } : step)),
  },
]

/** If a reset arrives before Envoy has noticed that it is connected, Envoy closes the other side normally. */
function withFirstByte(script: StreamScript): StreamScript {
  const hasAction = (action: string): boolean => script.some((step) => step.action === action)
  if (!hasAction('reset') || hasAction('send')) return script
  return [{ action: 'send', side: 'client', text: 'a', waits: true }, ...script]
}
