/**
 * One client connection of the coordinator. It responds in the client's protocol version, and sends
 * phase-two calls to the client's resource manager. Based on Seata's DefaultCoordinator,
 * RegTmProcessor, RegRmProcessor and ServerOnRequestProcessor.
 */
import {
  findReleaseRefusal,
  messageOf,
  openAccess,
  type Access,
  type Caller,
  type SetteeError,
} from '@settee/kit/internal'
import { callerOfSocket, closeWhenLatestRevoked, type Connection } from '@settee/wire/internal'
import type { BranchOutcome } from '../core/commands.ts'
import type { BranchCall } from '../core/phase-two.ts'
import { refusalMessage, unknownBranch, type Refusal } from '../core/refusal.ts'
import { answered, refused } from '../core/result.ts'
import { findBranch } from '../core/transaction.ts'
import type { OrphanedBranch } from '../api.ts'
import { claimOffer } from '../protocol/claim.ts'
import { serveStatus } from './status-requests.ts'
import { txError } from '../errors.ts'
import { readClientRelease } from '../protocol/client-release.ts'
import type { AnsweredRequest, SeataPeer } from '../protocol/peer.ts'
import {
  BranchType,
  ExceptionCode,
  FrameType,
  GlobalStatus,
  MessageType,
  ResultCode,
  toWireOrdinal,
  type BranchRegisterRequest,
  type BranchReportRequest,
  type GlobalBeginRequest,
  type GlobalLockQueryRequest,
  type GlobalReportRequest,
  type RegisterRMRequest,
  type RegisterTMRequest,
  type RequestMessage,
  type ResponseMessage,
  type TransactionResult,
  type UnregisterRMRequest,
} from '../protocol/index.ts'
import type { GlobalStatusRequest } from '../protocol/global-end.ts'
import { unmarkXid } from '../protocol/carried.ts'
import { asksForConstraintLocks, constraintLockOffer } from '../protocol/constraint-lock.ts'
import {
  asksForLargeContexts,
  hasLargeContext,
  largeContextOffer,
} from '../protocol/large-context.ts'
import {
  announcesManualCommits,
  asksForOffers,
  manualCommitOffer,
  reservationOffer,
  withdrawalData,
  withdrawalOffer,
} from '../protocol/offers.ts'
import { readOrphan } from '../protocol/orphan.ts'
import { decodeProof, decodeToken, proofAudience } from '../protocol/proof.ts'
import { appendRefusal, explainUnknownCaller } from '../protocol/refusal.ts'
import { beginNotice, decodeReservation } from '../protocol/reservation.ts'
import type { BeginReply } from './begins.ts'
import { BranchEndCall } from './branch-end-call.ts'
import { findBranchOwner } from './branch-owner.ts'
import { findPosition, offerCarrying, type CarryPolicy } from './carried-requests.ts'
import type { Channel, ChannelTable } from './channel-table.ts'
import { ClientRights, findDenial } from './client-rights.ts'
import type { CoordinatorShell } from './coordinator.ts'
import { noteBegin } from './manual-commits.ts'
import { serveCommit } from './commit-requests.ts'
import { buildFailureResponse, buildReadRefusal } from './failures.ts'
import { carriesReads, serveReads } from './read-requests.ts'
import type { RelatedIds } from './related-ids.ts'
import { acceptNotice, beginBefore, findXidToBegin } from './reserved-requests.ts'
import type { Reply } from './settle-waiters.ts'

/**
 * The Seata version that the coordinator reports: the newest whose behaviour it implements. Clients
 * use it to decide what they may send (UnregisterRM from 2.6.0).
 */
const serverVersion = '2.6.0'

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
  /** Default: commits carry no branches. */
  carryPolicy: CarryPolicy | undefined
  relatedIds: RelatedIds | undefined
  access: Access = openAccess
  rights: ClientRights = new ClientRights(openAccess, undefined)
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

  /** Whether the client declines the branches of other databases. Every Settee client does, and asks for constraint locks. */
  get checksDatabase(): boolean {
    return this.#identity?.extraData.includes(asksForConstraintLocks) === true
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
    const xid = findXidToBegin(this.#shell, this, message, this.#identity?.type)
    if (xid === undefined) return this.#serve(message, respond)
    beginBefore(this.#shell, xid, message, (error) =>
      error === undefined ? this.#serve(message, respond) : this.fail(message.type, error, respond),
    )
  }

  #serve(message: RequestMessage, respond: Respond): void {
    const denial = findDenial(this.rights, this.#shell.state, message)
    if (denial !== undefined) {
      return this.#afterLeadershipCheck(message, respond, () =>
        this.fail(message.type, denial, respond),
      )
    }
    if (carriesReads(message)) {
      const context = { shell: this.#shell, relatedIds: this.relatedIds, clientId: this.clientId }
      return serveReads(context, message, {
        proceed: (rest, dependsOn) => this.#dispatch(rest, respond, dependsOn),
        refuse: (text) => respond(buildReadRefusal(message.type, text, this.#version)),
        fail: (error) => this.fail(message.type, error, respond),
      })
    }
    this.#dispatch(message, respond, [])
  }

  /** @param dependsOn the transactions for which a commit must wait. */
  #dispatch(message: RequestMessage, respond: Respond, dependsOn: readonly string[]): void {
    switch (message.type) {
      case MessageType.GlobalBegin:
        return this.#begin(message, respond)
      case MessageType.BranchRegister:
        return this.#registerBranch(message, respond)
      case MessageType.BranchReport:
        return this.#reportBranch(message, respond)
      case MessageType.GlobalCommit:
        return serveCommit(
          this.#shell,
          this,
          { xid: message.xid, extraData: message.extraData, dependsOn },
          this.#statusReply(message, respond),
        )
      case MessageType.GlobalRollback:
        return this.#shell.rollback(
          message.xid,
          message.extraData,
          this.#statusReply(message, respond),
        )
      case MessageType.GlobalStatus:
        if (message.extraData.startsWith(beginNotice))
          return acceptNotice(this.#shell, this, message, this.#statusReply(message, respond))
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

  #sendStatus(message: GlobalStatusRequest | GlobalReportRequest, respond: Respond): void {
    const reply = this.#statusReply(message, respond)
    const { applicationId, rights } = this
    const client = { applicationId, rights, role: this.#identity?.type }
    serveStatus(this.#shell, client, message, {
      reply,
      sendText: (text) => respond(buildReadRefusal(message.type, text, this.#version)),
    })
  }

  #begin(message: GlobalBeginRequest, respond: Respond): void {
    const reply: BeginReply = (result, error, xid) => {
      if (error !== undefined) return this.fail(MessageType.GlobalBegin, error, respond)
      const outcome = this.#buildResult(result?.refusal ?? null)
      const isBegun = outcome.resultCode === ResultCode.Success
      const transaction = this.#shell.state.transactions.get(xid)
      if (isBegun) this.rights.noteBegin(transaction)
      noteBegin(transaction, this.#identity!.extraData)
      respond({
        type: MessageType.GlobalBeginResult,
        ...outcome,
        xid: isBegun ? xid : '',
        extraData: isBegun ? this.#listOffers() : '',
      })
    }
    const { timeoutMs, transactionName: name } = message
    const { applicationId, rights, entry } = this
    const request = { name, timeoutMs, applicationId, transactionServiceGroup: this.#group }
    const block = decodeReservation(message)
    if (block === undefined) return this.#shell.begin(request, reply, entry)
    this.#shell.begins.reserve(
      { ...request, ...block, callerHash: rights.callerHash },
      reply,
      entry,
    )
  }

  #listOffers(): string {
    const [shell, { extraData }] = [this.#shell, this.#identity!]
    const carryOffer = offerCarrying(shell, this, extraData)
    if (!extraData.includes(asksForOffers)) return carryOffer
    const manualOffer = extraData.includes(announcesManualCommits) ? manualCommitOffer : ''
    const keyOffer = shell.hasFormat6 ? claimOffer : ''
    return carryOffer + withdrawalOffer + reservationOffer + manualOffer + keyOffer
  }

  #registerBranch(message: BranchRegisterRequest, respond: Respond): void {
    const { xid, branchType, resourceId, lockKey, applicationData } = message
    const type = MessageType.BranchRegisterResult
    const plainXid = unmarkXid(xid)
    if (plainXid !== undefined) return this.#sendPosition(plainXid, message, respond)
    const mayServe = ({ rights }: Session): boolean =>
      rights.isBoundToCaller(resourceId)
        ? rights.callerHash === this.rights.callerHash
        : !rights.checkResource(resourceId)
    const owner = findBranchOwner(this.#channels, this, message, mayServe)
    if (!('clientId' in owner)) return respond({ type, ...this.#buildResult(owner), branchId: 0 })
    const conflict = this.relatedIds?.findRefusal(message)
    if (conflict) return respond({ type, ...this.#buildResult(conflict), branchId: 0 })
    const { clientId } = owner
    const request = { xid, branchType, resourceId, clientId, lockKeys: lockKey, applicationData }
    const isLarge =
      hasLargeContext(message, this.#shell.state.limits.maxApplicationDataLength) &&
      this.#identity!.extraData.includes(asksForLargeContexts)
    this.#shell.registerBranch(
      isLarge ? { ...request, isLarge } : request,
      (refusal, error, branchId) => {
        if (error !== undefined) return this.fail(message.type, error, respond)
        if (refusal === null) return this.#confirmBranch(message, branchId, respond)
        this.#afterLeadershipCheck(message, respond, () =>
          respond({ type, ...this.#buildResult(refusal), branchId: 0 }),
        )
      },
      this.#isOpen,
    )
  }

  /** Responds for a stored branch, unless a related id has got one of its locks meanwhile. */
  #confirmBranch(message: BranchRegisterRequest, branchId: number, respond: Respond): void {
    const type = MessageType.BranchRegisterResult
    const conflict = this.relatedIds?.findRefusal(message)
    const confirm = (): void => respond({ type, ...success, branchId })
    if (!conflict) return this.#shell.snapshots.admitBranch(message, confirm)
    this.#shell.withdrawBranch(message.xid, branchId, () =>
      respond({ type, ...this.#buildResult(conflict), branchId: 0 }),
    )
  }

  #sendPosition(xid: string, message: BranchRegisterRequest, respond: Respond): void {
    this.#afterLeadershipCheck(message, respond, () => {
      const position = findPosition(this.#shell, this, xid, message)
      const outcome =
        position === undefined
          ? this.#buildFailure(ExceptionCode.FailedToAddBranch, 'register this branch')
          : success
      respond({ type: MessageType.BranchRegisterResult, ...outcome, branchId: position ?? 0 })
    })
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
      const denial = this.rights.checkResource(resourceId)
      if (denial !== undefined) return this.fail(message.type, denial, respond)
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
    if (typeof branchId === 'bigint') return reply(undefined, refused(unknownBranch(xid, branchId)))
    const transaction = this.#shell.state.transactions.get(xid)
    const branch = transaction && findBranch(transaction, branchId)
    // The stored resource counts, not the one that the report names.
    const denial = branch && this.rights.checkBranch(branch)
    if (denial !== undefined) return this.fail(message.type, denial, respond)
    const isWithdrawal = applicationData === withdrawalData
    // The branch's registration may be on its way through the journal, ahead of this report.
    if (transaction !== undefined && branch === undefined && this.rights.restrictsReports) {
      return this.#afterLeadershipCheck(message, respond, () =>
        reply(
          undefined,
          isWithdrawal ? answered(transaction.status) : refused(unknownBranch(xid, branchId)),
        ),
      )
    }
    if (isWithdrawal) return this.#shell.withdrawBranch(xid, branchId, reply)
    this.#shell.reportBranch({ xid, branchId, status, applicationData }, reply)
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
        lockable: conflict === null && !this.relatedIds?.findConflict(message),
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
    const caller = this.#findCaller(message.extraData)
    const isUnknown = caller === 'unknown'
    const refusal = isUnknown
      ? explainUnknownCaller(this.access, message.extraData)
      : (findReleaseRefusal('this client', readClientRelease(message.extraData)) ??
        this.#checkResources(resourceIds))
    if (!isUnknown && refusal === '') this.#identify(message, caller)
    const offer =
      (message.extraData.includes(asksForConstraintLocks) ? constraintLockOffer : '') +
      (message.extraData.includes(asksForLargeContexts) ? largeContextOffer : '')
    respond({
      type: isManager ? MessageType.RegisterTMResult : MessageType.RegisterRMResult,
      resultCode: refusal === '' ? ResultCode.Success : ResultCode.Failed,
      msg: refusal,
      identified: refusal === '',
      version: appendRefusal(serverVersion + offer, refusal),
    })
    if (refusal !== '') return
    for (const resourceId of resourceIds) {
      // This only counts the attempt. A refusal would also cut the client off from its other
      // resources and its pending branches, so each phase-two call is checked instead.
      this.rights.checkResource(resourceId)
      this.#channels.add(this, resourceId)
      this.#shell.resourceAvailable(resourceId)
    }
    this.upstream?.repeat(message)
  }

  #identify(message: RegisterTMRequest | RegisterRMRequest, caller: Caller | undefined): void {
    this.#identity = message
    this.#version = message.version
    this.#peer!.clientVersion = message.version
    this.applicationId = message.applicationId
    this.#group = message.transactionServiceGroup
    this.rights = new ClientRights(this.access, caller)
    const { callerHash } = this.rights
    const suffix = callerHash && `#${callerHash}`
    this.clientId = `${message.applicationId}:${this.#connection.remoteAddress}${suffix}`
  }

  /** The owner of the client's token, or else of its certificate; undefined if it has neither. */
  #findCaller(extraData: string): Caller | 'unknown' | undefined {
    const [{ access }, { socket }] = [this, this.#connection]
    const [proof, token] = [decodeProof(extraData), decodeToken(extraData)]
    if ((proof ?? token) === undefined || access === openAccess) return callerOfSocket(socket)
    const caller =
      proof === undefined
        ? access.callerOfToken(token!)
        : access.callerOfProof(proof, proofAudience)
    if (caller !== undefined) closeWhenLatestRevoked(access, socket, caller)
    // A refusal would fail the client's waiting calls. They outlast a new connection.
    else if (proof !== undefined && access.checkProofLimit?.(proof)) socket.destroy()
    return caller ?? 'unknown'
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
