/**
 * The promise of an operation. It is a native promise that also knows whether the code still waits
 * for it, so that the loser of a `Promise.race` consumes no event.
 *
 * `await` reads `constructor`. `Promise.race`, `any` and `all` read it too, and then call `then`
 * with native functions, of which all members share the one that ends the combination.
 */
type Handler<Value, Result> = ((value: Value) => Result | PromiseLike<Result>) | null | undefined
type NativeHandler = (value: unknown) => unknown
type OnRejected = (promise: FlowPromise, error: unknown) => void

const calledHandlers = new WeakSet<NativeHandler>()
const ignore = (): void => {}

export class FlowPromise<Value = unknown> extends Promise<Value> {
  readonly #resolve: (value: Value) => void
  readonly #reject: (error: unknown) => void
  readonly #onSubscribe: () => void
  readonly #onRejected: OnRejected
  #awaitCount = 0
  #followsRead = false
  #hasSubscribers = false
  #combinations: (readonly [NativeHandler, NativeHandler])[] | undefined
  #derived: FlowPromise[] | undefined

  static {
    // On the prototype of a subclass, the getter does not slow down the other promises of V8.
    void Object.defineProperty(this.prototype, 'constructor', {
      get(this: object) {
        if (#awaitCount in this) this.#onRead()
        return Promise
      },
    })
  }

  /** @param onRejected is called when a promise that `then` has returned rejects. */
  constructor(onSubscribe: () => void, onRejected: OnRejected) {
    let resolvers!: [(value: Value) => void, (error: unknown) => void]
    super((...both) => (resolvers = both))
    ;[this.#resolve, this.#reject] = resolvers
    this.#onSubscribe = onSubscribe
    this.#onRejected = onRejected
  }

  get hasSubscribers(): boolean {
    return this.#hasSubscribers
  }

  get isAwaited(): boolean {
    if (this.#awaitCount > 0 || this.#combinations?.some(isOpen) === true) return true
    return this.#derived?.some((derived) => !derived.isDormant) === true
  }

  get isDormant(): boolean {
    return this.#hasSubscribers && !this.isAwaited
  }

  fulfil(value: Value): void {
    this.#resolve(value)
  }

  /** The code may await the promise later, or never, so the rejection counts as handled. */
  fail(error: unknown): void {
    const hasSubscribers = this.#hasSubscribers
    void super.then(undefined, ignore)
    this.#hasSubscribers = hasSubscribers
    this.#reject(error)
  }

  // oxlint-disable-next-line unicorn/no-thenable
  override then<Ok = Value, Failed = never>(
    onOk?: Handler<Value, Ok>,
    onError?: Handler<unknown, Failed>,
  ): Promise<Ok | Failed> {
    const isCombination = this.#followsRead && isNative(onOk) && isNative(onError)
    const awaitCount = this.#awaitCount - (isCombination ? 1 : 0)
    const result = isCombination ? this.#combine(onOk, onError) : this.#derive(onOk, onError)
    // `super.then` has read `constructor` as well.
    this.#awaitCount = awaitCount
    this.#followsRead = false
    return result as Promise<Ok | Failed>
  }

  #onRead(): void {
    this.#awaitCount++
    this.#followsRead = true
    this.#hasSubscribers = true
    this.#onSubscribe()
  }

  #combine(onOk: NativeHandler, onError: NativeHandler): Promise<unknown> {
    this.#combinations = [...(this.#combinations?.filter(isOpen) ?? []), [onOk, onError]]
    return super.then(noteCall(onOk), noteCall(onError))
  }

  #derive(onOk: Handler<Value, unknown>, onError: Handler<unknown, unknown>): Promise<unknown> {
    const derived = new FlowPromise(this.#onSubscribe, this.#onRejected)
    ;(this.#derived ??= []).push(derived)
    void super.then(onOk, onError).then(derived.#resolve, (error) => {
      derived.fail(error)
      this.#onRejected(derived, error)
    })
    return derived
  }
}

function isNative(handler: unknown): handler is NativeHandler {
  return (
    typeof handler === 'function' &&
    handler.name === '' &&
    /\[native code]/.test(handler.toString())
  )
}

function noteCall(handler: NativeHandler): NativeHandler {
  return (value) => {
    calledHandlers.add(handler)
    return handler(value)
  }
}

function isOpen([onOk, onError]: readonly [NativeHandler, NativeHandler]): boolean {
  return !calledHandlers.has(onOk) && !calledHandlers.has(onError)
}
