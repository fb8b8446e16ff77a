/** Stored rules may name metrics that earlier releases had. */

/** @format */
const currentNames: Readonly<Record<string, string>> = {
  settee_need: 'settee_incident',
  settee_trouble: 'settee_module_problem',
  settee_needs: 'settee_incidents',
  settee_gate_refused_total: 'settee_admission_refused_total',
  settee_cluster_nodes_heard: 'settee_cluster_nodes_reachable',
  settee_mq_copies: 'settee_mq_replicas_in_sync',
  settee_mq_copy_complete: 'settee_mq_replica_is_in_sync',
  settee_mq_copies_dropped_total: 'settee_mq_replicas_dropped_total',
  settee_saga_troubled: 'settee_saga_blocked',
}

/** Returns the condition with the current name of its metric, which precedes the labels. */
export function withCurrentMetric(condition: string): string {
  const name = /^[^{]*?\b(settee_\w+)/.exec(condition)?.[1] ?? ''
  if (!Object.hasOwn(currentNames, name)) return condition
  const renamed = condition.replace(name, currentNames[name]!)
  // This metric also had another name for its label.
  return name === 'settee_gate_refused_total'
    ? renamed.replaceAll(/(?<=[{,]\s*)door(?=\s*!?=)/g, 'listener')
    : renamed
}
