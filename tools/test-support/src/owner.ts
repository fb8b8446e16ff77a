/** The owner of a fixture determines when the fixture is cleaned up. */
import { after, type TestContext } from 'node:test'

/**
 * A test or a stack. Both clean up their fixtures in reverse order, so a server stops before the
 * folder that was created for it is removed. A test does so after its own `after` hooks.
 */
export type Owner = Pick<TestContext, 'after'> | AsyncDisposableStack

/** Replaces the owner of a folder or a child process that may last as long as this process. */
export const untilExit: unique symbol = Symbol('untilExit')

/** These owners run only the synchronous part of a clean-up. */
export type SyncOwner = DisposableStack | typeof untilExit

const stacksOfTests = new WeakMap<object, AsyncDisposableStack>()
const exitActions: (() => unknown)[] = []

/** Runs `action` when `owner` ends, before the actions that were added earlier. */
export function onCleanUp(owner: Owner | SyncOwner, action: () => unknown): void {
  if (owner instanceof DisposableStack) return owner.defer(action)
  if (owner !== untilExit)
    return stackOf(owner).defer(async () => {
      await action()
    })
  if (exitActions.length === 0) process.once('exit', runExitActions)
  exitActions.unshift(action)
}

/** Returns an owner that ends with the test file. Call it at the top level of that file. */
export function createFileOwner(): AsyncDisposableStack {
  const stack = new AsyncDisposableStack()
  after(() => stack.disposeAsync())
  return stack
}

function stackOf(owner: Owner): AsyncDisposableStack {
  if (owner instanceof AsyncDisposableStack) return owner
  return stacksOfTests.get(owner) ?? addStack(owner)
}

function addStack(t: Pick<TestContext, 'after'>): AsyncDisposableStack {
  const stack = new AsyncDisposableStack()
  stacksOfTests.set(t, stack)
  // Hooks run in the order in which they were added, so one that is added by a hook runs last.
  t.after(() => t.after(() => stack.disposeAsync()))
  return stack
}

function runExitActions(): void {
  for (const action of exitActions) action()
}
