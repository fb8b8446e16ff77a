/** The handlers of the admin API. */
import type { ApiHandlers } from '@settee/boot/internal'
import type { greeterApi } from '../api.ts'
import { greeterError } from '../errors.ts'
import type { GreeterServer } from '../server/server.ts'

/** @param word the first word of a greeting. */
export function createHandlers(
  server: GreeterServer,
  word: string,
): ApiHandlers<typeof greeterApi.methods> {
  return {
    list: () => [...server.counts].map(([name, count]) => ({ name, count })),
    show({ name }) {
      const count = server.counts.get(name)
      if (count !== undefined) return { name, count }
      const message = `the user "${name}" has never been greeted; see settee greeter list`
      throw greeterError('SETTEE_GREETER_NOT_FOUND', message)
    },
    async greet({ name }, { describe }) {
      const count = await server.recordGreeting(name)
      describe({ message: `greeted "${name}"`, before: `${count - 1}`, after: `${count}` })
      return `${word}, ${name}`
    },
  }
}
