/**
 * Observes how a workflow's function uses its promises, and builds their graph. It must not change
 * the number of microtasks that anything takes, because stored histories depend on their order.
 *
 * `await` reads `constructor`, and V8 then creates a promise that follows the awaited one. A
 * combinator first creates its result. It reads `constructor` of each member, and calls `then` with
 * native functions, of which all members share those that end the combination.
 */
import { PromiseNode, type Edge } from './promise-graph.ts'

type Handler<Value, Result> = ((value: Value) => Result | PromiseLike<Result>) | null | undefined
type NativeHandler = (value: unknown) => unknown
type OnRejected = (promise: FlowPromise, error: unknown) => void
type AnyPromise = Promise<unknown> & {
  [nodeKey]?: PromiseNode
  /** On the promise that follows an awaited one: that of the async function. */
  [awaiterKey]?: PromiseNode
}

const nodeKey: unique symbol = Symbol('node')
const awaiterKey: unique symbol = Symbol('awaiter')
const calledHandlers = new WeakSet<NativeHandler>()
const ignore = (): void => {}

/** What the running microtask has done. */
const task = {
  /** The new promises that may be those of a running combinator or async function, innermost last. */
  candidates: [] as PromiseNode[],
  /** The async function that the microtask continues. */
  resumed: undefined as PromiseNode | undefined,
  /** The promise that the microtask resolves. */
  resolving: undefined as PromiseNode | undefined,
  lastRead: undefined as AnyPromise | undefined,
}
let caller: 'code' | 'finally' | 'engine' = 'code'

export function nodeOf(promise: AnyPromise): PromiseNode | undefined {
  return promise[nodeKey]
}

/** For what the workflow's function returns, which may be no promise in JavaScript. */
export function markAsRead(result: AnyPromise | undefined): void {
  const node = result?.[nodeKey]
  if (node !== undefined) node.readCount++
}

/** Call this before each microtask of a turn, and at its beginning and end. */
export function noteMicrotask(promise?: AnyPromise): void {
  if (task.candidates.length > 0) task.candidates = []
  task.lastRead = undefined
  task.resumed = promise?.[awaiterKey]
  task.resolving = promise?.[nodeKey]
  if (task.resolving !== undefined) task.resolving.isResolved = true
  if (task.resumed?.isResolved === true) task.resumed.isMisattributed = true
}

/** Call this for each promise that the function creates. */
export function notePromise(promise: AnyPromise, parent: AnyPromise | undefined): void {
  if (caller !== 'code') return
  const isAwait = parent !== undefined && parent === task.lastRead
  task.lastRead = undefined
  if (parent === undefined && Object.getPrototypeOf(promise) === Promise.prototype)
    task.candidates.push(observe(promise))
  const target = isAwait ? takeAwaiter() : undefined
  if (target === undefined) return
  promise[awaiterKey] = target
  parent![nodeKey]!.readCount--
  parent![nodeKey]!.addEdge({ kind: 'await', target })
}

/** Like `then`, but it does not count as a subscription. */
export function follow<Value>(
  promise: Promise<Value>,
  onOk: Handler<Value, unknown>,
  onError: Handler<unknown, unknown>,
): Promise<unknown> {
  caller = 'engine'
  try {
    return Promise.prototype.then.call(promise, onOk, onError)
  } finally {
    caller = 'code'
  }
}

class ObservedPromise<Value> extends Promise<Value> {
  static {
    // On the prototype of a subclass, the getter does not slow down the other promises of V8.
    void Object.defineProperty(this.prototype, 'constructor', {
      get(this: AnyPromise) {
        if (caller === 'code') noteRead(this)
        return Promise
      },
    })
  }

  // oxlint-disable-next-line unicorn/no-thenable
  override then<Ok = Value, Failed = never>(
    onOk?: Handler<Value, Ok>,
    onError?: Handler<unknown, Failed>,
  ): Promise<Ok | Failed> {
    const node = nodeOf(this)!
    const { lastRead, resolving } = task
    const kind = caller === 'finally' ? caller : 'then'
    const isBuiltIn = kind === 'then' && isNative(onOk) && isNative(onError)
    task.lastRead = undefined
    if (isBuiltIn && lastRead === this)
      return combine(this, onOk as NativeHandler, onError) as Promise<Ok>
    const result = kind === 'then' ? this.derive(onOk, onError) : follow(this, onOk, onError)
    const target = nodeOf(result) ?? observe(result)
    // A function has returned this promise, which is like awaiting it.
    node.addEdge(isBuiltIn ? { kind: 'await', target: resolving } : { kind, target })
    node.subscribe()
    return result as Promise<Ok | Failed>
  }

  override finally(onEnd?: (() => void) | null): Promise<Value> {
    if (typeof onEnd === 'function') caller = 'finally'
    return super.finally(onEnd)
  }

  protected derive(onOk: Handler<Value, unknown>, onError: Handler<unknown, unknown>): AnyPromise {
    return follow(this, onOk, onError)
  }
}

/** The promise of an operation. */
export class FlowPromise<Value = unknown> extends ObservedPromise<Value> {
  readonly node: PromiseNode
  readonly #resolve: (value: Value) => void
  readonly #reject: (error: unknown) => void
  readonly #onRejected: OnRejected

  static {
    Reflect.deleteProperty(this.prototype, 'constructor')
  }

  /** @param onRejected is called when a promise that `then` has returned rejects. */
  constructor(onRejected: OnRejected, onSubscribe?: () => void) {
    let resolvers!: [(value: Value) => void, (error: unknown) => void]
    super((...both) => (resolvers = both))
    ;[this.#resolve, this.#reject] = resolvers
    this.node = (this as AnyPromise)[nodeKey] = new PromiseNode(onSubscribe)
    this.#onRejected = onRejected
  }

  fulfil(value: Value): void {
    this.#resolve(value)
  }

  /** The code may await the promise later, or never, so the rejection counts as handled. */
  fail(error: unknown): void {
    void follow(this, undefined, ignore)
    this.#reject(error)
  }

  protected override derive(
    onOk: Handler<Value, unknown>,
    onError: Handler<unknown, unknown>,
  ): AnyPromise {
    const derived = new FlowPromise(this.#onRejected)
    const inner: AnyPromise = follow(this, onOk, onError)
    inner[nodeKey] = derived.node
    void follow(inner, derived.#resolve, (error) => {
      derived.fail(error)
      this.#onRejected(derived, error)
    })
    return derived
  }
}

class CombinatorEdge implements Edge {
  readonly kind = 'combinator'
  readonly target: PromiseNode | undefined
  readonly #handlers: readonly NativeHandler[]
  #isDelivered = false

  constructor(target: PromiseNode | undefined, handlers: readonly NativeHandler[]) {
    this.target = target
    this.#handlers = handlers
  }

  get state(): NonNullable<Edge['state']> {
    if (this.#isDelivered) return 'delivered'
    return this.#handlers.some((handler) => calledHandlers.has(handler)) ? 'lost' : 'open'
  }

  wrap(handler: NativeHandler): NativeHandler {
    return (value) => {
      this.#isDelivered = this.state === 'open'
      calledHandlers.add(handler)
      return handler(value)
    }
  }
}

function observe(promise: AnyPromise): PromiseNode {
  Object.setPrototypeOf(promise, ObservedPromise.prototype)
  return (promise[nodeKey] = new PromiseNode())
}

function noteRead(promise: AnyPromise): void {
  const node = promise[nodeKey]
  if (node === undefined) return
  task.lastRead = promise
  // An async function does not wait for its own promise.
  if (node === task.resumed) node.isMisattributed = true
  node.readCount++
  node.subscribe()
}

function combine(member: AnyPromise, onOk: NativeHandler, onError: NativeHandler): AnyPromise {
  const { candidates } = task
  while (candidates.at(-1)?.hasSubscribers === true) candidates.pop()
  const edge = new CombinatorEdge(candidates.at(-1), [onOk, onError])
  if (edge.target !== undefined) edge.target.isCombination = true
  member[nodeKey]!.readCount--
  member[nodeKey]!.addEdge(edge)
  return follow(member, edge.wrap(onOk), edge.wrap(onError))
}

/** V8 does not say which function awaits, so this is an inference. Only reports depend on it. */
function takeAwaiter(): PromiseNode | undefined {
  for (let node = task.candidates.pop(); node !== undefined; node = task.candidates.pop())
    if (!node.hasSubscribers && !node.isCombination) return node
  return task.resumed
}

function isNative(handler: unknown): handler is NativeHandler {
  return (
    typeof handler === 'function' &&
    handler.name === '' &&
    /\[native code]/.test(handler.toString())
  )
}
