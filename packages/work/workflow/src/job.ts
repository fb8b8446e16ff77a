/** Maps a workflow to the scheduler: one durable job per version. */
export const jobPrefix = 'workflow:'

export function jobNameOf({ name, version }: { name: string; version: string }): string {
  return `${jobPrefix}${name}@${version}`
}

/** The prefix of the ordinary job that starts a workflow on its schedule. */
export const scheduleJobPrefix = 'workflow-schedule:'
