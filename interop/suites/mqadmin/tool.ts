/** Runs commands of the real `mqadmin` in one JVM, and keeps their output in a transcript. */
import assert from 'node:assert/strict'
import { appendFile, mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buildJava, startJava, textIn, unverifiedStart } from '@settee/interop/java'
import type { JavaBuild, JavaProgram, JsonObject } from '@settee/interop/java'
import type { Server } from '../remoting/fixture.ts'

export type Keys = Pick<Server, 'accessKey' | 'secret'>

export function buildTool(version: string): JavaBuild {
  return buildJava(join(import.meta.dirname, '../../java/rocketmq-tools'), version)
}

export class Tool {
  readonly isRelease5: boolean
  readonly #program: JavaProgram
  readonly #target: Keys & { address: string }

  constructor(program: JavaProgram, version: string, target: Keys & { address: string }) {
    this.isRelease5 = version.startsWith('5')
    this.#program = program
    this.#target = target
  }

  static async start(
    stack: AsyncDisposableStack,
    name: string,
    version: string,
    target: Keys & { address: string },
  ): Promise<Tool> {
    const home = join(import.meta.dirname, '../../target/mqadmin', `${name}-${version}`)
    await rm(home, { recursive: true, force: true })
    const program = await startJava({
      build: buildTool(version),
      mainClass: 'settee.interop.remoting.AdminPeer',
      jvmArguments: ['-Xmx256m', ...unverifiedStart],
      properties: {
        'user.home': home,
        'rocketmq.home.dir': home,
        'rocketmq.namesrv.addr': target.address,
      },
      logFile: join(home, 'peer.log'),
    })
    // RocketMQ 4 reads its log configuration from here.
    await mkdir(join(home, 'conf'))
    await writeFile(join(home, 'conf/logback_tools.xml'), '<configuration/>')
    return new Tool(
      stack.adopt(program, () => program.stop()),
      version,
      target,
    )
  }

  ask(op: string, parameters: JsonObject): Promise<JsonObject> {
    return this.#program.request(op, { ...this.#target, ...parameters })
  }

  /** Returns the output, which contains the exception of a failed command. */
  async attempt(line: string, keys?: Keys): Promise<string> {
    const words = [...line.split(' '), '-n', this.#target.address]
    const output = textIn(await this.ask('mqadmin', { words, ...keys }), 'output')
    await appendFile(join(this.#program.logFile, '../transcript.txt'), `$ ${line}\n${output}\n`)
    return output
  }

  async run(line: string): Promise<string> {
    const output = await this.attempt(line)
    assert.doesNotMatch(output, /^\tat |^usage:/m, `${line}\n${output}`)
    return output
  }

  /** The cells of the lines that start with `first`. */
  async rows(line: string, first: string | RegExp): Promise<string[][]> {
    const rows = (await this.run(line)).split('\n').map((row) => row.trim().split(/\s+/))
    return rows.filter(([cell]) => (typeof first === 'string' ? cell === first : first.test(cell!)))
  }
}
