/** The log as a part of a process. */
import { defineModule, type Module } from '@settee/boot'
import { messageOf } from '@settee/kit'
import * as v from 'valibot'
import { parseLevels } from './levels.ts'
import { createLogs } from './logs.ts'

const LevelText = v.pipe(
  v.string(),
  v.rawCheck(({ dataset, addIssue }) => {
    try {
      parseLevels(String(dataset.value))
    } catch (error) {
      addIssue({ message: messageOf(error) })
    }
  }),
)

/**
 * Writes down what the parts of a process say, on stderr: lines of JSON with trace, transaction and
 * business key, or readable ones at a terminal. Use it first.
 *
 * `--log.level info,tx=debug` says what is written of each part, and
 * `settee config set stock log.level=debug` changes that while the process runs.
 */
export const log: Module = defineModule({
  name: 'log',
  summary: 'Writes down what happens.',
  settings: {
    level: {
      type: 'string',
      default: 'info',
      isDynamic: true,
      schema: LevelText,
      summary: 'Least that is written: debug, info, warn, error or off; as info,tx=debug for each.',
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
        // A terminal has what Node says itself of a crash.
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
