/** The bare Node floor of a saga: one save before each step, and one after the last. */
import { connectToFloor, floorLabel, startFloorServer } from '@settee/bench/job-floor'
import { execute, openPool, type Statement } from './bank.ts'
import type { Starter } from './system.ts'

export function sagaFloor(statements: readonly Statement[]): Starter {
  return async (stack, url) => {
    const pool = openPool(stack, url)
    const server = await startFloorServer(stack)
    let onResponse: () => void
    const send = await connectToFloor(stack, server.ready.port, () => onResponse())
    const save = () =>
      new Promise<void>((resolve) => {
        onResponse = resolve
        send('save')
      })
    async function transfer(pair: number): Promise<void> {
      for (const statement of statements) {
        await save()
        await execute(pool, statement, pair)
      }
      await save()
    }
    return {
      label: floorLabel,
      processes: [server],
      variants: [{ guarantee: 'at least once', driver: 'pg', transfer, maxInFlight: 1 }],
    }
  }
}
