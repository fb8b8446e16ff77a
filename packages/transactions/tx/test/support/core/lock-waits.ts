/** A registrar on a coordinator without a disk. Proposals are applied when the test requests it. */
import assert from 'node:assert/strict'
import type { SetteeError } from '@settee/kit'
import { adaptConstraintLocks, constraintLockOffer } from '../../../src/protocol/constraint-lock.ts'
import { MessageType } from '../../../src/protocol/message-type.ts'
import { BranchType } from '../../../src/protocol/status.ts'
import type { RegisterBranchCommand } from '../../../src/core/commands.ts'
import type { LockQueueOptions } from '../../../src/core/lock-queue.ts'
import { Registrar, type RegistrarPorts } from '../../../src/core/registrar.ts'
import type { Refusal } from '../../../src/core/refusal.ts'
import type { CommandResult } from '../../../src/core/result.ts'
import { Scenario } from './fixtures.ts'

type Done = Parameters<RegistrarPorts['propose']>[1]

export class LockFixture {
  readonly scenario: Scenario = new Scenario()
  readonly registrar: Registrar
  /** Answers by the name that was given to the request. */
  readonly answers: Map<string, 'granted' | 'failed' | Refusal> = new Map()
  /** Whether the callers are still connected. */
  isCallerOpen = true
  #pending: { command: RegisterBranchCommand; done: Done }[] = []
  #nextBranchId = 1_000_000

  constructor(options: LockQueueOptions = {}) {
    const { scenario } = this
    this.registrar = new Registrar(
      scenario.state,
      {
        now: () => scenario.now,
        propose: (command, done) => this.#pending.push({ command, done }),
        onWait: () => {},
      },
      options,
    )
  }

  /** Requests rows of the table `t`. By default the request is applied immediately. */
  ask(
    name: string,
    xid: string,
    keys: string,
    fields: {
      waitMs?: number
      holdsRowLocks?: boolean
      isApplied?: boolean
      /** Values of the constraint `t(c)`. */
      holds?: string
      awaits?: string
    } = {},
  ): void {
    const { waitMs = 1000, holdsRowLocks = false, isApplied = true } = fields
    const groups = [`t:${keys}`]
    if (fields.holds) groups.push(`#hold,,t(c):${fields.holds}`)
    if (fields.awaits) groups.push(`#await,,t(c):${fields.awaits}`)
    const message = { type: MessageType.BranchRegister, xid, lockKey: groups.join(';') }
    let isAnswered = false
    this.registrar.register({
      request: {
        xid,
        branchType: BranchType.AT,
        resourceId: 'db',
        clientId: 'stock:10.0.0.1:5000',
        lockKeys: adaptConstraintLocks(message, constraintLockOffer).lockKey,
        applicationData: JSON.stringify({ autoCommit: !holdsRowLocks, lockWaitMs: waitMs }),
      },
      branchId: this.#nextBranchId++,
      reply: (refusal, error) => {
        assert.ok(!isAnswered, `${name} is answered twice`)
        isAnswered = true
        this.answers.set(name, error === undefined ? (refusal ?? 'granted') : 'failed')
      },
      isCallerOpen: () => this.isCallerOpen,
    })
    if (isApplied) this.apply()
  }

  /** Applies the proposed commands and those that they cause, or fails them with an error. */
  apply(error?: SetteeError): void {
    for (let next = this.#pending.shift(); next !== undefined; next = this.#pending.shift()) {
      if (error !== undefined) next.done(error, undefined)
      else next.done(undefined, this.take(this.scenario.apply(next.command)))
    }
  }

  /** Hands the effects of a command to the registrar. */
  take(result: CommandResult): CommandResult {
    this.registrar.handle(result.effects)
    return result
  }

  /** Ends a transaction, whose branches have nothing to undo. */
  end(xid: string, how: 'commit' | 'rollback' = 'commit'): void {
    this.take(this.scenario[how](xid))
    this.apply()
  }

  answer(name: string): string {
    const answer = this.answers.get(name)
    if (answer === undefined) return 'waits'
    return typeof answer === 'string' ? answer : `${answer.code}: ${answer.explanation}`
  }
}
