/** Several control planes as one. Nothing more of it is loaded without `--journal`. */
import { defineModule, type Module } from '@settee/boot'
import type { Node } from './server/node.ts'
import { settings } from './settings.ts'

/** Gives a process `--journal`, and with it `house.cluster`. It stands before all that have state. */
export const cluster: Module = defineModule({
  name: 'cluster',
  summary: 'Shares the work with other nodes, over a journal in a database.',
  settings,
  async loadMembership() {
    const { Node } = await import('./server/node.ts')
    return (options) => new Node(options)
  },
  create(house) {
    const node = house.cluster as Node | undefined
    if (node === undefined) return {}
    return {
      start: () => node.start(),
      stop: () => node.stop(),
      needs: () => node.risks.needs,
      trouble: () => node.journals.trouble,
      get doors() {
        return [node.channels.port.doorOf('between nodes')]
      },
    }
  },
})
