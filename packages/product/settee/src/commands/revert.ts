/** `settee revert ID` sends the call that the change log has recorded as the revert of a change. */
import { systemApi } from '@settee/boot/internal'
import { changeOptions, cliError, connectionOptions } from '@settee/boot/internal/cli'
import { defineCommand, print, printJson, usageError } from '@settee/boot/internal/cli'
import { createControlPlane } from '@settee/server/internal'

export const revertCommand = defineCommand({
  words: 'revert',
  arguments: 'ID',
  summary: 'Revert a change that settee changes lists.',
  group: 'Maintain',
  options: { ...changeOptions, ...connectionOptions },
  async run({ positional: [text = '', ...others], client, isJson }) {
    if (!/^\d+$/.test(text) || others.length > 0) throw usageError('usage: settee revert ID')
    const id = Number(text)
    const [change] = await client.call(systemApi.methods.changes, { limit: 1, before: id + 1 })
    if (change?.id !== id) throw cliError('SETTEE_CLI_REFUSED', `there is no change ${id}`)
    const { module, undo, isSuperseded, isExpired, message } = change
    const { api } = createControlPlane().modules.find(({ name }) => name === module) ?? {}
    const method = undo && api?.methods[undo.method]
    if (!method) {
      let cause = ''
      if (isSuperseded) cause = ', because its subject has changed since'
      if (isExpired) cause = ', because the time for that has passed'
      throw cliError('SETTEE_CLI_REFUSED', `change ${id} cannot be reverted${cause}`)
    }
    const response = await client.call(method, undo.request)
    if (isJson) printJson(response)
    else print(`Reverted change ${id}: ${message}`)
  },
})
