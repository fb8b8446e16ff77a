/**
 * One client connection of the coordinator. It responds in the client's protocol version, and sends
 * phase-two calls to the client's resource manager. Based on Seata's DefaultCoordinator,
 * RegTmProcessor, RegRmProcessor and ServerOnRequestProcessor.
 */
import {
  isSetteeError,
  messageOf,
  openAccess,
  type Access,
  type SetteeError,
} from '@settee/kit/internal'
import { closeWhenLatestRevoked, type Connection } from '@settee/wire/internal'
import type { BranchOutcome } from '../core/commands.ts'
import { failedOutcome, type BranchCall } from '../core/phase-two.ts'
import { refuse, refusalMessage, unknownBranch, type Refusal } from '../core/refusal.ts'
import { answered, refused } from '../core/result.ts'
import type { OrphanedBranch } from '../api.ts'
import { txError } from '../errors.ts'
import { SeataCall, type AnsweredRequest, type SeataPeer } from '../protocol/peer.ts'
import {
  BranchStatus,
  BranchType,
  ExceptionCode,
  FrameType,
  GlobalStatus,
  MessageType,
  nameOf,
  ResultCode,
  toWireOrdinal,
  type BranchRegisterRequest,
  type BranchReportRequest,
  type GlobalLockQueryRequest,
  type GlobalReportRequest,
  type RegisterRMRequest,
  type RegisterTMRequest,
  type RequestMessage,
  type ResponseMessage,
  type TransactionResult,
  type UnregisterRMRequest,
} from '../protocol/index.ts'
import { ownerOnly, type GlobalCommitRequest } from '../protocol/global-end.ts'
import { readOrphan } from '../protocol/orphan.ts'
import { decodeProof, proofAudience } from '../protocol/proof.ts'
import { findBranchOwner } from './branch-owner.ts'
import type { Channel, ChannelTable } from './channel-table.ts'
import type { CoordinatorShell } from './coordinator.ts'
import { buildFailureResponse } from './failures.ts'
import type { Reply } from './settle-waiters.ts'

/**
 * The Seata version that the coordinator reports: the newest whose behaviour it implements. Clients
 * use it to decide what they may send (UnregisterRM from 2.6.0).
 */
const serverVersion = '2.6.0'

/**
 * The timeout for the response of a resource manager, in ms. Seata's equivalent:
 * rpcTcRequestTimeout.
 */
export const branchCallTimeoutMs = 15_000
/** Resources that one connection may serve. */
const maxResourcesPerChannel = 1000

const success: TransactionResult = {
  resultCode: ResultCode.Success,
  msg: '',
  exceptionCode: ExceptionCode.Unknown,
}

export type Respond = (message: ResponseMessage) => void

/** Forwards requests while another node is the leader. */
export interface Upstream {
  /** Returns whether it has accepted the request. */
  forward(message: RequestMessage, respond: Respond): boolean
  /** Called for each change of the registration that the session has accepted. */
  repeat(registration: AnsweredRequest): void
}

export class Session implements Channel {
  /**
   * For xids: the `host:port` at which the client connected. Default: the coordinator's address.
   */
  entry: string | undefined
  upstream: Upstream | undefined
  access: Access = openAccess
  clientId: string
  applicationId = ''
  readonly ip: string
  readonly #connection: Connection
  readonly #shell: CoordinatorShell
  readonly #channels: ChannelTable<Session>
  readonly #onOrphan: (orphan: OrphanedBranch) => void
  #peer: SeataPeer | undefined
  #group = ''
  #version = ''
  #identity: RegisterTMRequest | RegisterRMRequest | undefined

  constructor(
    connection: Connection,
    shell: CoordinatorShell,
    channels: ChannelTable<Session>,
    onOrphan: (orphan: OrphanedBranch) => void = () => {},
  ) {
    const { remoteAddress } = connection
    this.#connection = connection
    this.#shell = shell
    this.#channels = channels
    this.#onOrphan = onOrphan
    this.clientId = remoteAddress
    this.ip = remoteAddress.slice(0, remoteAddress.lastIndexOf(':'))
  }

  get isOpen(): boolean {
    return this.#connection.isOpen
  }

  /** The client's complete registration, as one message. */
  get registration(): RegisterTMRequest | RegisterRMRequest {
    const resourceIds = this.#channels.resourcesOf(this).join(',')
    const identity = this.#identity!
    if (identity.type === MessageType.RegisterTM && resourceIds === '') return identity
    return { ...identity, type: MessageType.RegisterRM, resourceIds }
  }

  onRequest(
    message: RequestMessage,
    requestId: number,
    frameType: FrameType,
    peer: SeataPeer,
  ): void {
    this.#peer = peer
    const isRegistration =
      message.type === MessageType.RegisterTM || message.type === MessageType.RegisterRM
    if (this.#identity === undefined && !isRegistration) {
      throw txError(
        'SETTEE_TX_BAD_MESSAGE',
        `${this.clientId} sent a request before it registered; the connection was closed`,
      )
    }
    // Seata also sends registrations as oneway, but still waits for the response.
    const needsResponse = frameType === FrameType.RequestSync || isRegistration
    this.handle(message, (response) => {
      if (needsResponse) peer.answer(requestId, response)
    })
  }

  onClose(): void {
    this.#channels.remove(this)
  }

  /** Calls the resource manager behind this connection. */
  callBranch(call: BranchCall, done: (outcome: BranchOutcome) => void): void {
    this.#peer!.call(new BranchEndCall(call, done))
  }

  /** Asks the resource manager to delete undo logs that are no longer needed. */
  remindOfUndoLogs(resourceId: string, saveDays: number): void {
    const type = MessageType.UndoLogDelete
    // If the connection is congested, this request is dropped. The client gets the next periodic
    // request.
    this.#peer!.sendOneway({ type, branchType: BranchType.AT, resourceId, saveDays })
  }

  /** Sends the failure of a request of `type`, unless any response would mislead the client. */
  fail(type: RequestMessage['type'], error: SetteeError, respond: Respond): void {
    const message = buildFailureResponse(type, error, this.#version)
    if (message !== undefined) respond(message)
  }

  /** Serves a request of a client that has registered. */
  handle(message: RequestMessage, respond: Respond): void {
    if (this.upstream?.forward(message, respond) === true) return
    switch (message.type) {
      case MessageType.GlobalBegin:
        return this.#begin(message.timeoutMs, message.transactionName, respond)
      case MessageType.BranchRegister:
        return this.#registerBranch(message, respond)
      case MessageType.BranchReport:
        return this.#reportBranch(message, respond)
      case MessageType.GlobalCommit:
        return this.#commit(message, this.#statusReply(message, respond))
      case MessageType.GlobalRollback:
        return this.#shell.rollback(
          message.xid,
          message.extraData,
          this.#statusReply(message, respond),
        )
      case MessageType.GlobalStatus:
        return this.#sendStatus(message, respond)
      case MessageType.GlobalReport:
        return this.#globalReport(message, respond)
      case MessageType.GlobalLockQuery:
        return this.#afterLeadershipCheck(message, respond, () =>
          this.#queryLocks(message, respond),
        )
      case MessageType.RegisterTM:
      case MessageType.RegisterRM:
        return this.#register(message, respond)
      case MessageType.UnregisterRM:
        return this.#unregister(message, respond)
      default:
        throw txError(
          'SETTEE_TX_BAD_MESSAGE',
          `${this.clientId} sent a request of type ${message.type}, which only coordinators ` +
            'send; the connection was closed',
        )
    }
  }

  /**
   * Confirms leadership before a read from memory, because another node may have taken over
   * unnoticed.
   */
  #afterLeadershipCheck({ type }: RequestMessage, respond: Respond, read: () => void): void {
    this.#shell.confirm((error) => (error === undefined ? read() : this.fail(type, error, respond)))
  }

  #sendStatus(message: RequestMessage & { readonly xid: string }, respond: Respond): void {
    this.#afterLeadershipCheck(message, respond, () =>
      this.#statusReply(message, respond)(undefined, answered(this.#shell.statusOf(message.xid))),
    )
  }

  #begin(timeoutMs: number, name: string, respond: Respond): void {
    const applicationId = this.applicationId
    const transactionServiceGroup = this.#group
    this.#shell.begin(
      { name, timeoutMs, applicationId, transactionServiceGroup },
      (result, error, xid) => {
        if (error !== undefined) return this.fail(MessageType.GlobalBegin, error, respond)
        const outcome = this.#buildResult(result?.refusal ?? null)
        const isBegun = outcome.resultCode === ResultCode.Success
        respond({
          type: MessageType.GlobalBeginResult,
          ...outcome,
          xid: isBegun ? xid : '',
          extraData: '',
        })
      },
      this.entry,
    )
  }

  #commit({ xid, extraData }: GlobalCommitRequest, reply: Reply): void {
    const open = extraData === ownerOnly ? this.#shell.state.transactions.get(xid) : undefined
    if (open?.status !== GlobalStatus.Begin || open.applicationId === this.applicationId)
      return this.#shell.commit(xid, reply)
    const refusal = refuse(
      ExceptionCode.GlobalTransactionStatusInvalid,
      `Global transaction[${xid}] was not committed`,
      `"${open.applicationId}" began it, so "${this.applicationId}" may only roll it back`,
    )
    reply(undefined, { ...refused(refusal), status: GlobalStatus.Begin })
  }

  #registerBranch(message: BranchRegisterRequest, respond: Respond): void {
    const { xid, branchType, resourceId, lockKey, applicationData } = message
    const type = MessageType.BranchRegisterResult
    const owner = findBranchOwner(this.#channels, this, message)
    if (!('clientId' in owner)) return respond({ type, ...this.#buildResult(owner), branchId: 0 })
    this.#shell.registerBranch(
      { xid, branchType, resourceId, clientId: owner.clientId, lockKeys: lockKey, applicationData },
      (refusal, error, branchId) => {
        if (error !== undefined) return this.fail(message.type, error, respond)
        if (refusal === null) return respond({ type, ...success, branchId })
        this.#afterLeadershipCheck(message, respond, () =>
          respond({ type, ...this.#buildResult(refusal), branchId: 0 }),
        )
      },
      this.#isOpen,
    )
  }

  #reportBranch(message: BranchReportRequest, respond: Respond, isConfirmed = false): void {
    const { xid, branchId, branchStatus: status, applicationData, resourceId } = message
    const orphan = readOrphan(applicationData)
    if (orphan !== undefined && !isConfirmed) {
      return this.#afterLeadershipCheck(message, respond, () =>
        this.#reportBranch(message, respond, true),
      )
    }
    if (orphan !== undefined && this.#shell.statusOf(xid) === GlobalStatus.Finished) {
      const { ageMs, ...changes } = orphan
      this.#onOrphan({
        resourceId,
        xid,
        branchId: String(branchId),
        type: message.branchType === BranchType.XA ? 'XA' : 'AT',
        application: this.applicationId,
        since: Date.now() - ageMs,
        ...changes,
      })
      return respond({ type: MessageType.BranchReportResult, ...success })
    }
    const reply: Reply = (error, result) => {
      if (error !== undefined) return this.fail(message.type, error, respond)
      const outcome = this.#buildResult(result?.refusal ?? null)
      respond({ type: MessageType.BranchReportResult, ...outcome })
    }
    // This coordinator's ids are safe integers, so a larger id belongs to another coordinator.
    if (typeof branchId === 'bigint') reply(undefined, refused(unknownBranch(xid, branchId)))
    else this.#shell.reportBranch({ xid, branchId, status, applicationData }, reply)
  }

  readonly #isOpen = (): boolean => this.isOpen

  #globalReport(message: GlobalReportRequest, respond: Respond): void {
    const { xid, globalStatus } = message
    if (globalStatus === null) return this.#sendStatus(message, respond)
    this.#shell.globalReport(xid, globalStatus, this.#statusReply(message, respond))
  }

  #queryLocks(message: GlobalLockQueryRequest, respond: Respond): void {
    const { xid, resourceId, lockKey } = message
    try {
      const conflict = this.#shell.findLockConflict(xid, resourceId, lockKey)
      respond({
        type: MessageType.GlobalLockQueryResult,
        ...success,
        lockable: conflict === null,
      })
    } catch (error) {
      respond({
        type: MessageType.GlobalLockQueryResult,
        ...this.#buildFailure(ExceptionCode.LockableCheckFailed, messageOf(error)),
        lockable: false,
      })
    }
  }

  #register(message: RegisterTMRequest | RegisterRMRequest, respond: Respond): void {
    const isManager = message.type === MessageType.RegisterTM
    const resourceIds = isManager ? [] : splitResources(message.resourceIds)
    const refusal = this.#checkProof(message.extraData) || this.#checkResources(resourceIds)
    if (refusal === '') this.#identify(message)
    respond({
      type: isManager ? MessageType.RegisterTMResult : MessageType.RegisterRMResult,
      resultCode: refusal === '' ? ResultCode.Success : ResultCode.Failed,
      msg: refusal,
      identified: refusal === '',
      version: serverVersion,
    })
    if (refusal !== '') return
    for (const resourceId of resourceIds) {
      this.#channels.add(this, resourceId)
      this.#shell.resourceAvailable(resourceId)
    }
    this.upstream?.repeat(message)
  }

  #identify(message: RegisterTMRequest | RegisterRMRequest): void {
    this.#identity = message
    this.#version = message.version
    this.#peer!.clientVersion = message.version
    this.applicationId = message.applicationId
    this.#group = message.transactionServiceGroup
    this.clientId = `${message.applicationId}:${this.#connection.remoteAddress}`
  }

  /** Returns the reason for refusing the client; '' if it is accepted, also without a proof. */
  #checkProof(extraData: string): string {
    const proof = decodeProof(extraData)
    if (proof === undefined || this.access === openAccess) return ''
    const caller = this.access.callerOfProof(proof, proofAudience)
    if (caller === undefined) {
      // A refusal would fail the client's waiting calls. They outlast a new connection.
      if (this.access.checkProofLimit?.(proof)) this.#connection.socket.destroy()
      return 'the token of this process is unknown or revoked'
    }
    closeWhenLatestRevoked(this.access, this.#connection.socket, caller)
    return ''
  }

  /** Returns the reason for refusing the resources; '' if they are accepted. */
  #checkResources(resourceIds: readonly string[]): string {
    const count = this.#channels.resourceCountOf(this) + resourceIds.length
    if (count > maxResourcesPerChannel) {
      return `${count} resources on one connection; ${maxResourcesPerChannel} are allowed`
    }
    const { maxNameLength } = this.#shell.state.limits
    const longestIdLength = resourceIds.reduce((max, { length }) => Math.max(max, length), 0)
    return longestIdLength > maxNameLength
      ? `a resource id has ${longestIdLength} characters; maxNameLength allows ${maxNameLength}`
      : ''
  }

  #unregister(message: UnregisterRMRequest, respond: Respond): void {
    for (const resourceId of splitResources(message.resourceIds)) {
      this.#channels.removeResource(this, resourceId)
    }
    this.upstream?.repeat(message)
    respond({
      type: MessageType.UnregisterRMResult,
      resultCode: ResultCode.Success,
      msg: '',
      identified: true,
      version: serverVersion,
    })
  }

  #statusReply({ type }: RequestMessage, respond: Respond): Reply {
    return (error, result) => {
      if (result === undefined) return this.fail(type, error!, respond)
      const outcome = this.#buildResult(result.refusal ?? result.veto ?? null)
      respond({ type: type + 1, ...outcome, globalStatus: result.status } as ResponseMessage)
    }
  }

  /** Builds the response fields that state whether the request was executed and, if not, why. */
  #buildResult(refusal: Refusal | null): TransactionResult {
    if (refusal === null) return success
    return {
      resultCode: ResultCode.Failed,
      msg: refusalMessage(refusal),
      exceptionCode: toWireOrdinal(refusal.code, this.#version),
    }
  }

  #buildFailure(code: ExceptionCode, text: string): TransactionResult {
    return {
      resultCode: ResultCode.Failed,
      msg: `TransactionException[${text}]`,
      exceptionCode: toWireOrdinal(code, this.#version),
    }
  }
}

function splitResources(resourceIds: string): string[] {
  return resourceIds
    .split(',', 2 * maxResourcesPerChannel)
    .filter((resourceId) => resourceId !== '')
}

/** One attempt to end a branch. */
class BranchEndCall extends SeataCall {
  readonly message: AnsweredRequest
  readonly timeoutMs = branchCallTimeoutMs
  readonly #call: BranchCall
  readonly #done: (outcome: BranchOutcome) => void

  constructor(call: BranchCall, done: (outcome: BranchOutcome) => void) {
    super()
    const { xid, branchId, branchType, resourceId, applicationData } = call
    this.#call = call
    this.#done = done
    this.message = {
      type: call.direction === 'commit' ? MessageType.BranchCommit : MessageType.BranchRollback,
      xid,
      branchId,
      branchType,
      resourceId,
      applicationData,
    }
  }

  onAnswer(response: ResponseMessage): void {
    if (
      response.type !== MessageType.BranchCommitResult &&
      response.type !== MessageType.BranchRollbackResult
    ) {
      return
    }
    // An unretryable status arrives as a failed result, because only a failed result can carry a
    // reason.
    const isUnretryable =
      response.branchStatus === BranchStatus.PhaseTwo_CommitFailed_Unretryable ||
      response.branchStatus === BranchStatus.PhaseTwo_RollbackFailed_Unretryable
    if (response.resultCode === ResultCode.Failed && !isUnretryable) {
      return this.#done(failedOutcome(this.#call, response.msg))
    }
    const { xid, branchId } = this.#call
    const isEnded =
      response.branchStatus === BranchStatus.PhaseTwo_Committed ||
      response.branchStatus === BranchStatus.PhaseTwo_Rollbacked
    const error = isEnded ? '' : response.msg || nameOf(BranchStatus, response.branchStatus)
    this.#done({ xid, branchId, status: response.branchStatus, error })
  }

  onFailure(error: SetteeError): void {
    this.#done(failedOutcome(this.#call, isSetteeError(error) ? error.message : messageOf(error)))
  }
}
