/** A temporary project that has Settee installed, and in which commands run as for a user. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { commandFile, startProcess } from '@settee/test-support/process'

const root = join(import.meta.dirname, '../../../../..')
export const fixtures: string = join(import.meta.dirname, '../fixtures')
/** The classes of `fixtures/java`. `npm run interop -- rpc contract --capture` writes it. */
export const fixtureJar: string = join(fixtures, 'acme.jar')

export interface Outcome {
  readonly status: number | null
  readonly stdout: string
  readonly stderr: string
}

export class Project implements Disposable {
  readonly #stack = new DisposableStack()
  readonly folder: string = createTemporaryFolder(this.#stack)

  constructor() {
    this.write('package.json', '{ "type": "module" }')
    mkdirSync(this.pathOf('node_modules'))
    symlinkSync(root, this.pathOf('node_modules/settee'))
    symlinkSync(join(root, 'node_modules/@types'), this.pathOf('node_modules/@types'))
  }

  pathOf(name: string): string {
    return join(this.folder, name)
  }

  /** Returns the file's path. */
  write(name: string, content: string | Buffer): string {
    mkdirSync(dirname(this.pathOf(name)), { recursive: true })
    writeFileSync(this.pathOf(name), content)
    return this.pathOf(name)
  }

  async run(program: string, words: readonly string[], input = ''): Promise<Outcome> {
    const options = { cwd: this.folder, timeout: 120_000, stdio: 'pipe' } as const
    const { child, ended } = startProcess(untilExit, program, words, options)
    child.stdin!.on('error', () => {}).end(input)
    const { code, stdout, stderr } = await ended
    return { status: code, stdout, stderr }
  }

  settee(words: readonly string[], input?: string): Promise<Outcome> {
    const command = ['--conditions=@settee/source', commandFile]
    return this.run(process.execPath, [...command, ...words], input)
  }

  /** With the strict options of this repository. */
  checkTypes(files: readonly string[]): Promise<Outcome> {
    const compilerOptions = { noEmit: true, composite: false }
    const config = { extends: join(root, 'tsconfig.base.json'), compilerOptions, files }
    this.write('tsconfig.json', JSON.stringify(config))
    return this.run(process.execPath, [join(root, 'node_modules/typescript/bin/tsc')])
  }

  [Symbol.dispose](): void {
    this.#stack.dispose()
  }
}
