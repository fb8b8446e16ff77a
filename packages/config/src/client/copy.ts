/** The last good settings on disk, for a start without the control plane. Secrets are left out. */
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { House, SettingTexts } from '@settee/boot'
import { hashText, isSetteeError, messageOf, refuseNewerMarker, type Secret } from '@settee/kit'
import * as v from 'valibot'
import { State } from '../protocol/messages.ts'
import { writeWhole } from '../write-whole.ts'

const Saved = v.object({ state: State, secretKeys: v.array(v.string()) })
export type Saved = v.InferOutput<typeof Saved>

/** In `chosenDir`, that of --data, or else the user's; undefined when there is no such folder. */
export function findCopy(house: House, chosenDir: string, nacos: Secret): Copy | undefined {
  const dir = chosenDir || house.dataDir
  if (dir !== null) return new Copy(house, dir, [])
  if (house.userDir === null) return undefined
  const url = URL.parse(nacos.reveal())
  const sources = url ? [url.origin + url.search] : house.controlPlane.urls.toSorted()
  return new Copy(house, house.userDir, sources)
}

export class Copy {
  readonly path: string
  readonly #house: House
  readonly #isChosen: boolean
  #unsaved: State | undefined
  #writing: Promise<void> | undefined
  #hasFailed = false
  /** The file of a newer release is not replaced. */
  #isNewer = false

  /** @param sources whose settings they are, in a folder that nobody has chosen for them. */
  constructor(house: House, dir: string, sources: readonly string[]) {
    const { name, namespace, zone, labels } = house.identity
    // A canary may share the folder with the others, but not its values.
    const which = hashText(JSON.stringify([namespace, zone, labels, ...sources]))
    this.path = join(dir, `settings-${encodeURIComponent(name)}-${which}.json`)
    this.#house = house
    this.#isChosen = sources.length === 0
  }

  /** undefined when there is none. Rejects when it cannot be read. */
  async read(): Promise<Saved | undefined> {
    if (!this.#isChosen && !(await isOwn(this.path))) return undefined
    try {
      const text = await readFile(this.path, 'utf8')
      refuseNewerMarker(this.path, text)
      return v.parse(Saved, JSON.parse(text))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      this.#isNewer = isSetteeError(error, 'SETTEE_FORMAT_NEWER')
      throw error
    }
  }

  /** Never rejects. Without `state` it makes up for what has failed. */
  async save(state = this.#unsaved): Promise<void> {
    if (this.#isNewer) return
    this.#unsaved = state
    if (state !== undefined) this.#writing ??= this.#write()
    await this.#writing
  }

  async #write(): Promise<void> {
    try {
      for (let state = this.#unsaved; state !== undefined; state = this.#unsaved) {
        await writeWhole(this.path, this.#encode(state))
        if (this.#unsaved === state) this.#unsaved = undefined
      }
      this.#hasFailed = false
    } catch (error) {
      const sentence = `the copy of the settings cannot be written: ${messageOf(error)}; --config.copy-dir names another folder`
      if (!this.#hasFailed) this.#house.log.warn(sentence)
      this.#hasFailed = true
    }
    this.#writing = undefined
  }

  #encode(state: State): string {
    const { schema } = this.#house.settings
    // What only another version of the program declares may be a secret too.
    const isPlain = ([key]: [string, string]) => (schema[key]?.type ?? 'secret') !== 'secret'
    const plain = (texts: SettingTexts) => Object.fromEntries(Object.entries(texts).filter(isPlain))
    const trial = state.trial && { ...state.trial, texts: plain(state.trial.texts) }
    const secretKeys = Object.keys(state.texts).filter((key) => schema[key]?.type === 'secret')
    return JSON.stringify({ state: { ...state, texts: plain(state.texts), trial }, secretKeys })
  }
}

/** A home may be closed to this user, or open to all: neither must decide how a process starts. */
async function isOwn(path: string): Promise<boolean> {
  const file = await stat(path).catch(() => undefined)
  return file !== undefined && file.uid === (process.geteuid?.() ?? file.uid)
}
