/** `settee verify [FILE]`: recomputes the hash chain of the change log without trusting the control plane. */
import { ChangeMachine, systemApi } from '@settee/boot/internal'
import { ChainExport } from '@settee/boot/internal/api'
import {
  cliError,
  connectionOptions,
  defineCommand,
  print,
  usageError,
} from '@settee/boot/internal/cli'
import type { Command } from '@settee/boot/internal/cli'
import {
  readVariable,
  checkQuietly,
  messageOf,
  readDataFile,
  resolveLiterals,
} from '@settee/kit/internal'

const headOption = {
  type: 'string',
  default: 'none',
  summary: 'A head (LINK:HASH) from an earlier run, which the chain must still contain.',
} as const

export const verifyCommand: Command = defineCommand({
  words: 'verify',
  arguments: '[FILE]',
  summary: 'Verify the hash chain of the change log, or of a file from export-changes.',
  group: 'Maintain',
  options: { head: headOption, ...connectionOptions },
  async run({ options: { head }, positional: [file, ...extraArguments], client, isJson }) {
    // An empty variable means that a script has lost its saved head. That must not pass as "none".
    const isHeadVariableEmpty =
      head === headOption.default && 'SETTEE_HEAD' in process.env && !readVariable('SETTEE_HEAD')
    if (
      extraArguments.length > 0 ||
      isHeadVariableEmpty ||
      !/^(none|\d+:[0-9a-f]{64})$/.test(head)
    ) {
      throw usageError('usage: settee verify [FILE] [--head LINK:HASH]')
    }
    const savedHead = head === headOption.default ? '' : head
    const chainExport =
      file === undefined ? await client.call(systemApi.methods.exportChanges) : readExport(file)
    const validation = await checkQuietly(ChainExport, chainExport, 'export')
    if (validation.problem !== undefined) throw verificationError(validation.problem)
    const machine = new ChangeMachine()
    machine.load(validation.value)
    const problem = machine.doubt(savedHead)
    if (problem !== undefined) throw verificationError(problem)
    const { chain } = machine
    const scope =
      savedHead === ''
        ? 'only --head can detect a chain that was completely rewritten'
        : 'the chain contains the given head'
    print(
      isJson
        ? JSON.stringify(chain)
        : `${chain.linkCount} links are valid; ${scope}\nhead ${chain.head}`,
    )
  },
})

function readExport(file: string): unknown {
  try {
    return resolveLiterals(readDataFile(file).fields)
  } catch (error) {
    throw verificationError(
      `${messageOf(error)}. FILE must come from settee export-changes; for a backup, run settee restore FILE --verify`,
    )
  }
}

function verificationError(reason: string): Error {
  return cliError('SETTEE_CLI_UNVERIFIED', `the change log failed verification: ${reason}`)
}
