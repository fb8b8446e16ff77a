/** Maps a workflow to the scheduler: one durable job per version. */
export const jobPrefix = 'workflow:'

export function jobNameOf({ name, version }: { name: string; version: string }): string {
  return `${jobPrefix}${name}@${version}`
}
