/**
 * Gives the settings in the control plane's messages the names that they have in the application.
 * That is done as a message leaves, because a separate server may later read what is stored.
 */
import { defineModule } from '@settee/boot/internal'
import type { Incident, InternalModuleInstance, Module } from '@settee/boot/internal'
import { environmentName, isSetteeError, SetteeError } from '@settee/kit/internal'
import { rewordLog } from '@settee/observe/internal'
import { sharedKeys } from './settings.ts'

/** A message that names one of these means the setting of the application, or a command's flag. */
const unprefixedKeys = [...sharedKeys, 'url', 'namespace', 'zone', 'labels']

const quotedText = /"(?:[^"\\]|\\.)*"/
const command = /(?<![^\s`(])settee [a-z](?:(?!\. | or | and | then )[^;,)`\n])*/
const settingName = /(?<![\w/=-])(?:--[a-z]\w*(?:[.-]\w+)*|SETTEE_\w+)/
/** Quoted text and commands match as a whole, so nothing inside them is renamed. */
const pieces = new RegExp(`${quotedText.source}|${command.source}|${settingName.source}`, 'g')

/** The values of incidents that the control plane writes itself. Any other may be a user's text. */
const ownValues = [
  'cluster.problem',
  'disk.problem',
  'mq.problem',
  'mq.shortage',
  'partition.problem',
]
/** Their incidents repeat what other processes report, about their own settings. */
const relayingModules = ['application', 'gateway']

export class FlagNames {
  readonly #names = new Map<string, string>()

  /** @param keys all settings of the control plane. */
  constructor(keys: readonly string[], usesDatabase: boolean) {
    for (const key of keys.filter((one) => !unprefixedKeys.includes(one))) {
      const isLocation = key === 'journal' || (key === 'data' && !usesDatabase)
      const ownKey = isLocation ? 'embedded' : `embedded.${key}`
      this.#names.set(`--${key}`, `--${ownKey}`).set(environmentName(key), environmentName(ownKey))
    }
  }

  /** @param foreignTexts parts of the message that stay as they are, even without quotes. */
  readonly inText = (message: string, foreignTexts: readonly string[] = []): string => {
    if (!settingName.test(message)) return message
    const kept = foreignTexts.filter((text) => settingName.test(text))
    if (kept.length === 0) return message.replaceAll(pieces, (one) => this.#names.get(one) ?? one)
    const [first, ...others] = kept.toSorted((one, other) => other.length - one.length)
    return message
      .split(first!)
      .map((rest) => this.inText(rest, others))
      .join(first)
  }

  readonly inIncident = (incident: Incident): Incident => {
    if (relayingModules.includes(incident.module)) return incident
    const values = { ...incident.values }
    const foreignTexts: string[] = []
    for (const [name, value] of Object.entries(values)) {
      if (ownValues.includes(`${incident.module}.${name}`))
        values[name] = this.inText(String(value))
      else foreignTexts.push(String(value))
    }
    return { ...incident, values, message: this.inText(incident.message, foreignTexts) }
  }

  readonly inError = <Thrown>(error: Thrown): Thrown | SetteeError => {
    if (!isSetteeError(error)) return error
    const { code, retryable, message, details, cause } = error
    const text = this.inText(message)
    return text === message ? error : new SetteeError(code, retryable, text, { cause, details })
  }

  /** Returns the module that applies the names to the log, the incidents and the admin API. */
  createModule(): Module {
    return defineModule({
      name: 'flag-names',
      summary: 'Names settings as the embedding application takes them.',
      create: (ctx): InternalModuleInstance => {
        rewordLog(ctx, this.inText)
        return { flagNames: this }
      },
    })
  }
}
