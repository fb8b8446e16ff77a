/** `settee mq move`. The leader does the work, so no request lasts long and the command may be ended. */
import { setTimeout as pause } from 'node:timers/promises'
import { printError, renderFields, write } from '@settee/boot/internal/cli'
import type { CommandContext, MethodCommand } from '@settee/boot/internal/cli'
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { mqApi, type StoreView } from '../api.ts'
import { mqError } from '../errors.ts'

const pollIntervalMs = 250
/** The leader starts over at the end of a move, and does not answer meanwhile. */
const maxSilenceMs = 120_000

export const moveCommand: MethodCommand<typeof mqApi.methods.move> = {
  render: renderStore,
  async run({ client, requests, isJson }) {
    let view = await client.call(mqApi.methods.move, requests[0])
    const to = requests[0]!['to'] ?? 'database'
    let [progress, problem] = ['', view.problem]
    while (view.move !== null) {
      if (!isJson && progress !== describeMove(view.move))
        printError((progress = describeMove(view.move)))
      view = await poll(client)
      problem ||= view.problem
    }
    if (view.store !== to) {
      const reason = problem || 'the leader has changed or started over, and its log says why'
      const message = `the move has stopped: ${reason}. All messages are still in ${view.place}, and you can repeat the command`
      throw mqError('SETTEE_MQ_REFUSED', message)
    }
    await write(`${isJson ? JSON.stringify(view) : `The messages are in ${view.place}.`}\n`)
  },
}

export function renderStore({ store, place, move, problem }: StoreView): string {
  return renderFields({
    store,
    place,
    move: move !== null && describeMove(move),
    'last move': problem !== '' && `stopped: ${problem}`,
  })
}

function describeMove({
  to,
  copiedCount,
  fileCount,
  isHalted,
}: NonNullable<StoreView['move']>): string {
  if (isHalted) return `the queue is halted while its last files are copied to the ${to}`
  return `copying to the ${to}${fileCount === 0 ? '' : `, ${copiedCount} of ${fileCount} files`}`
}

async function poll(client: CommandContext['client']): Promise<StoreView> {
  for (const untilMs = performance.now() + maxSilenceMs; ;) {
    await pause(pollIntervalMs)
    try {
      return await client.call(mqApi.methods.store)
    } catch (cause) {
      const isDenied = isSetteeError(cause) && [401, 403].includes(Number(cause.details['status']))
      if (!isDenied && performance.now() < untilMs) continue
      const message = `the outcome of the move is unknown: ${messageOf(cause)}; see \`settee mq store\``
      throw mqError('SETTEE_MQ_UNCONFIRMED', message, { cause })
    }
  }
}
