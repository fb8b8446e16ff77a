/** The `log` module. */
import { defineModule, type AppContext, type Module } from '@settee/boot/internal'
import { messageOf, type StandardSchema } from '@settee/kit/internal'
import { parseLevels } from './levels.ts'
import { createLogs, Logs } from './logs.ts'

export { currentLogFields } from './json-line.ts'
export { formatForTerminal } from './terminal-line.ts'

/** Written without Valibot, whose JSON Schemas need a converter that every process would load. */
const LevelText: StandardSchema<string> = {
  '~standard': {
    version: 1,
    vendor: 'settee',
    validate(value) {
      try {
        parseLevels(String(value))
        return { value: String(value) }
      } catch (error) {
        return { issues: [{ message: messageOf(error) }] }
      }
    },
  },
}

/**
 * Writes the log of all modules to stderr: JSON lines with trace id, xid and business key, or
 * readable lines on a terminal. Add it before all other modules.
 *
 * `--log.level info,tx=debug` sets the level of each component, and
 * `settee config set stock log.level=debug` changes it at runtime.
 */
export const log: Module = defineModule({
  name: 'log',
  summary: 'Writes the log to stderr.',
  settings: {
    level: {
      type: 'string',
      default: 'info',
      isDynamic: true,
      schema: LevelText,
      summary:
        'Minimum log level: debug, info, warn, error or off. Set it per component as in info,tx=debug.',
    },
  },
  create({ identity }, settings) {
    const logs = createLogs({ service: identity.name, levels: settings.level })
    settings.onChange(() => (logs.levels = settings.level))
    const onCrash = (error: Error): void => logs.component('system').error(error)
    return {
      log: logs,
      async start() {
        process.on('exit', logs.flush)
        // On a terminal, Node's own report of the crash is enough.
        if (!process.stderr.isTTY) process.on('uncaughtExceptionMonitor', onCrash)
      },
      async stop() {
        process.off('exit', logs.flush)
        process.off('uncaughtExceptionMonitor', onCrash)
        logs.flush()
      },
    }
  },
})

/**
 * Changes how a running process writes its log to stderr.
 *
 * @param format converts a JSON line to text that ends with a line break. It must escape control
 *   characters, as {@link formatForTerminal} does.
 */
export function setLogFormat(ctx: AppContext, format: (json: string) => string): void {
  for (const { instance } of ctx.modules) {
    if (instance.log instanceof Logs) instance.log.format = format
  }
}
