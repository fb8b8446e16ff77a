/** Runs the command as a real process, and collects its output. */
import type { SpawnOptions } from 'node:child_process'
import { untilExit } from '@settee/test-support/owner'
import {
  commandFile,
  startProcess,
  type TestProcess,
  type ProcessResult,
} from '@settee/test-support/process'

/** Flags that make a control plane use free ports. */
export const anyPorts: readonly string[] = [
  '--http.port=0',
  '--tx.port=0',
  '--registry.port=0',
  '--observe.port=0',
]

/**
 * The environment of this process, without the options that make packages resolve to their sources.
 */
const env = { ...process.env, NODE_OPTIONS: '', npm_config_node_options: '' }

export type Ended = ProcessResult
export type Running = TestProcess

/** Runs `settee ARGS` from the sources, regardless of the environment. */
export function startSettee(args: readonly string[], options: SpawnOptions = {}): Running {
  return start(process.execPath, ['--conditions=@settee/source', commandFile, ...args], options)
}

/** Runs a program with the environment of a user. The test must end it, or wait for its end. */
export function start(
  command: string,
  args: readonly string[],
  options: SpawnOptions = {},
): Running {
  return startProcess(untilExit, command, args, { env, ...options })
}

export function runSettee(args: readonly string[], options: SpawnOptions = {}): Promise<Ended> {
  return startSettee(args, options).ended
}
