/** Checks the ACL signature of each request, and gives a connection the rights of its caller. */
import type { AppContext } from '@settee/boot/internal'
import { isServiceToken, type Secret } from '@settee/kit/internal'
import { authenticate, callerOfSocket, type Authentication } from '@settee/wire/internal'
import { parseTrustedNetworks } from '@settee/wire/internal/secure'
import type { QueueState } from '../../core/state.ts'
import { badOption } from '../../errors.ts'
import { TopicAccess } from '../../server/topic-access.ts'
import { requestCodes } from '../protocol/codes.ts'
import type { Frame } from '../protocol/frame.ts'
import { isSigned } from '../protocol/signature.ts'
import type { Client } from './client.ts'
import { hasLogin } from './operator-access.ts'
import { refusal } from './refusals.ts'
import type { RemotingConfig } from './settings.ts'

/** The frequent requests. None of them needs an operator. */
const messageCodes: ReadonlySet<number> = new Set(
  (['send', 'sendLongForm', 'sendBatch', 'endTransaction', 'pull', 'litePull'] as const).map(
    (name) => requestCodes[name],
  ),
)

export class Authenticator {
  /** Whether every client is accepted, because there is neither a secret nor a trusted network. */
  readonly isOpen: boolean
  readonly #secret: Secret
  /** Whether the client at an address needs no credentials. */
  readonly #isTrusted: (ip: string) => boolean
  readonly #ctx: AppContext
  readonly #config: RemotingConfig
  readonly #state: QueueState
  /**
   * The access key that each connection from a trusted address was admitted with. Such a key
   * is checked once, because its revocation closes the connection.
   */
  readonly #admittedKeys = new WeakMap<Client, string>()

  /** @throws SETTEE_MQ_BAD_OPTION. */
  constructor(ctx: AppContext, config: RemotingConfig, state: QueueState) {
    const isInTrustedNetwork = parseTrustedNetworks(
      config['trusted-networks'],
      '--remoting.trusted-networks',
      badOption,
    )
    this.#secret = config.secret.isEmpty ? ctx.token : config.secret
    this.isOpen = this.#secret.isEmpty && isInTrustedNetwork === undefined
    this.#isTrusted = isInTrustedNetwork ?? (() => this.isOpen)
    this.#ctx = ctx
    this.#config = config
    this.#state = state
  }

  /** Throws unless the sender of the request may use the queue. */
  authenticate(request: Frame, client: Client): void {
    const key = request.fields.AccessKey ?? ''
    client.findOperator = undefined
    this.#admit(request, client, key)
    if (!messageCodes.has(request.code)) this.#identifyOperator(request, client, key)
  }

  /** As on the HTTP API, an operator has the shared token, unless the server has no credentials. */
  #identifyOperator(request: Frame, client: Client, key: string): void {
    if (isServiceToken(key) || hasLogin(this.#ctx)) return
    const isOperator = this.isOpen || this.#isSignedWith(this.#ctx.token, request)
    // A trusted address is admitted with any signature, but must not guess the token without limit.
    const isGuess = !isOperator && client.isTrusted && key === this.#config['access-key']
    client.findOperator = () => {
      if (isGuess) this.#ctx.admission.countFailure('remoting', client.origin.remoteAddress)
      return isOperator ? 'mqadmin' : undefined
    }
  }

  #isSignedWith(secret: Secret, { fields, body }: Frame): boolean {
    if (secret.isEmpty || fields.AccessKey !== this.#config['access-key']) return false
    return secret.accepted.some((one) => isSigned(one, fields, body))
  }

  #admit(request: Frame, client: Client, key: string): void {
    if (this.#admittedKeys.get(client) === key) return
    if (this.#config['tls-only'] && client.origin.isSecure !== true)
      throw refusal('NO_PERMISSION', 'this port requires TLS (--remoting.tls-only)')
    const isTrusted = (client.isTrusted ??= this.#isTrusted(client.origin.remoteAddress))
    const authentication =
      isTrusted && !isServiceToken(key)
        ? { caller: callerOfSocket(client.connection.socket) }
        : this.#verify(request, client, key)
    if (authentication === undefined) {
      this.#ctx.admission.countFailure('remoting', client.origin.remoteAddress)
      throw refusal('NO_PERMISSION', this.#describeFailure(key))
    }
    const { caller } = authentication
    client.access ??= new TopicAccess(this.#ctx.access, this.#state, caller)
    if (client.access.caller?.name !== caller?.name)
      throw refusal('NO_PERMISSION', 'another service uses this connection; set an instanceName')
    client.connection.isKnown = true
    if (isTrusted) this.#admittedKeys.set(client, key)
  }

  /**
   * A service sends its own token as the access key. As the secret key it could not be verified,
   * because that needs the token itself, and the control plane has only its hash.
   */
  #verify(request: Frame, client: Client, key: string): Authentication | undefined {
    const { socket } = client.connection
    const context = { token: this.#secret, access: this.#ctx.access }
    if (isServiceToken(key)) return authenticate(context, socket, key)
    if (this.#secret.isEmpty || key === '') {
      const caller = callerOfSocket(socket)
      const isNamed = caller !== undefined && this.#ctx.access.isNamed(caller)
      return isNamed ? { caller, hasSharedToken: false } : undefined
    }
    const isValid =
      this.#isSignedWith(this.#secret, request) ||
      (!messageCodes.has(request.code) && this.#isSignedWith(this.#ctx.token, request))
    return isValid ? { caller: callerOfSocket(socket), hasSharedToken: true } : undefined
  }

  #describeFailure(key: string): string {
    if (isServiceToken(key)) return "the access key is not a service's valid token"
    if (this.#secret.isEmpty) return "the client's address is not in --remoting.trusted-networks"
    return key === ''
      ? 'the client has no access key and secret key (--remoting.access-key, --remoting.secret), and its address is not in --remoting.trusted-networks'
      : 'access key or secret key is wrong (--remoting.access-key, --remoting.secret)'
  }
}
