/**
 * Interrupts a command at each of its steps. A step is a change of a file or folder, the moment
 * before or after a write to a TCP connection, or the exit.
 */
import assert from 'node:assert/strict'
import type { SpawnOptions } from 'node:child_process'
import type { Owner } from './owner.ts'
import { startNode } from './process.ts'

const hookUrl = new URL('./interruption-hook.ts', import.meta.url)

/** The arguments of `node` that make the process kill itself at a step. The first step is 1. */
export function killAtStep(step: number): string[] {
  return [`--import=${hookUrl.href}?step=${step}`]
}

/**
 * Runs `node ARGS`, and kills it with SIGKILL at a step. Resolves with a description of that step,
 * or with undefined if the program has fewer steps and has succeeded.
 */
export async function runUntilStep(
  owner: Owner,
  step: number,
  args: readonly (string | URL)[],
  options?: SpawnOptions,
): Promise<string | undefined> {
  const started = startNode(owner, [...killAtStep(step), ...args], options)
  const { code, stderr } = await started.ended
  const description = /^killed (.*)$/m.exec(stderr)?.[1]
  if (description === undefined) assert.equal(code, 0, started.output)
  return description
}

export interface Interruption<Fixture> {
  /** Creates the state before the command. `owner` ends after `check`. */
  prepare(owner: AsyncDisposableStack): Fixture | Promise<Fixture>
  /** Runs the command up to a step, and resolves as {@link runUntilStep} does. */
  interrupt(fixture: Fixture, step: number, owner: Owner): Promise<string | undefined>
  /** Repeats the command, and asserts that the result is that of an uninterrupted one. */
  check(fixture: Fixture, owner: Owner): Promise<void>
  /** Tries only every so many steps. Default 1. */
  readonly stride?: number
}

/** Tries the steps in turn until the command has no more. Resolves with their descriptions. */
export async function interruptAtEachStep<Fixture>(
  scenario: Interruption<Fixture>,
): Promise<string[]> {
  const descriptions: string[] = []
  for (let step = 1; ; step += scenario.stride ?? 1) {
    await using owner = new AsyncDisposableStack()
    const fixture = await scenario.prepare(owner)
    const description = await scenario.interrupt(fixture, step, owner)
    if (description === undefined) break
    descriptions.push(description)
    // The test runner ends a process that prints nothing for ten minutes.
    console.log(`interrupted at step ${step}, ${description}`)
    await scenario.check(fixture, owner).catch((cause: unknown) => {
      throw new Error(`failed after an interruption at step ${step}, ${description}`, { cause })
    })
  }
  assert.notEqual(descriptions.length, 0, 'the command was never interrupted')
  return descriptions
}
