/** The main file of the chart's Jobs. In the image, it is /opt/settee/kubernetes/job-process.js. */
import { printError } from '@settee/boot/internal/cli'
import { messageOf } from '@settee/kit/internal'
import { runJob } from './jobs.ts'

try {
  await runJob(process.argv.slice(2))
} catch (error) {
  printError(messageOf(error))
  process.exitCode = 1
}
