/** What an application has of XXL-Job before it starts: the rest is loaded only by who uses it. */
import type { House, Part } from '@settee/boot'
import type { Desk } from '../../protocol/desk.ts'
import type { Executor } from './executor.ts'
import type { ExecutorConfig } from './settings.ts'

const executorKey = Symbol('executor')

/** To be used from the `open` of a part until its `close`. */
export function executorDeskOf(house: House, config: ExecutorConfig): Desk {
  let executor: Executor | undefined
  const value: Desk = {
    join: (profile) => executor!.desk.join(profile),
    poll: (holding) => executor!.desk.poll(holding),
    report: (report) => executor!.desk.report(report),
  }
  const part: Part = {
    async start() {
      const made = new (await import('./executor.ts')).Executor(house, config)
      await made.start()
      executor = made
    },
    stop: async () => executor?.stop(),
    get doors() {
      return executor === undefined ? [] : [executor.door]
    },
  }
  return house.share(executorKey, () => ({ value, part }))
}
