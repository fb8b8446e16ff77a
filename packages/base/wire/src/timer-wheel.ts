/**
 * A hashed timer wheel: one timer of the process for all pending calls.
 *
 * A `setTimeout` per call costs half a microsecond and a heap operation; here arming and disarming
 * are two pointer writes. The list is intrusive: an object with a timeout extends
 * {@link WheelEntry}. The cost is precision: an entry expires up to one tick late, never early.
 * The timer skips empty slots and outlasts the calls, so it wakes the process about once per timeout.
 * The algorithm is from Varghese and Lauck 1987. Netty's equivalent: HashedWheelTimer.
 *
 *        slot 0     slot 1     slot 2   ...   slot 511
 *          |          |
 *        entry      entry      each slot is a ring of entries; an entry that is due
 *          |                   in a later round stays when its slot is processed
 *        entry
 */
import { durationRange, numberOption, type Clock, type SystemTimer } from '@settee/kit/internal'
import { badOption } from './errors.ts'

/** The base class of objects with a timeout in a {@link TimerWheel}. Implement `expire`. */
export abstract class WheelEntry {
  /** Neighbours in the slot; undefined while the entry is not armed. */
  previous: WheelEntry | undefined
  /** Only for this package. */
  following: WheelEntry | undefined
  /** Absolute tick at which the entry expires. */
  dueTick = 0

  /** Called once, from the wheel's tick, unless the entry was disarmed before. */
  abstract expire(): void
}

class SlotHead extends WheelEntry {
  constructor() {
    super()
    this.previous = this
    this.following = this
  }
  expire(): void {}
}

export interface TimerWheelOptions {
  readonly clock: Clock
  /** Precision in ms. Default 10. */
  readonly tickMs?: number
  /** Number of slots, a power of two. Default 512. */
  readonly slotCount?: number
  /** Gets what an `expire` throws. By default, that is an uncaught exception. */
  readonly onError?: (error: unknown, entry: WheelEntry) => void
}

const slotRange = { min: 1, max: 2 ** 20, unit: '' }

export class TimerWheel {
  readonly #clock: Clock
  readonly #tickMs: number
  readonly #slots: readonly SlotHead[]
  readonly #onError: TimerWheelOptions['onError']
  #originMs: number
  #currentTick = 0
  #armedCount = 0
  #timer: SystemTimer | undefined
  /** The tick until which the timer skips empty slots; 0 if it is set to the next tick. */
  #sleepEndTick = 0
  /** Whether the clock's timers can stay set without keeping the process alive. */
  #canKeepTimer = false

  /** @throws SETTEE_WIRE_BAD_OPTION if a numeric option is out of range. */
  constructor(options: TimerWheelOptions) {
    this.#clock = options.clock
    this.#onError = options.onError
    this.#tickMs = numberOption('tickMs', options.tickMs, 10, durationRange, badOption)
    const slotCount = numberOption('slotCount', options.slotCount, 512, slotRange, badOption)
    if ((slotCount & (slotCount - 1)) !== 0) {
      throw badOption(`slotCount must be a power of two, not ${slotCount}`)
    }
    this.#slots = Array.from({ length: slotCount }, () => new SlotHead())
    this.#originMs = this.#clock.monotonic()
  }

  get armedCount(): number {
    return this.#armedCount
  }

  /**
   * Arms `entry` to expire after `delayMs`; an armed entry is moved.
   *
   * @param nowMs the clock's monotonic time from which the delay counts, for a caller that has just
   *   read it: reading takes longer than all the rest here (measured: 70 ns).
   */
  arm(entry: WheelEntry, delayMs: number, nowMs: number = this.#clock.monotonic()): void {
    this.disarm(entry)
    const elapsedMs = nowMs - this.#originMs
    // The wheel does not tick while it is empty, and it need not replay the ticks that it missed.
    if (this.#armedCount === 0) this.#currentTick = Math.floor(elapsedMs / this.#tickMs)
    entry.dueTick = Math.max(Math.ceil((elapsedMs + delayMs) / this.#tickMs), this.#currentTick + 1)
    const head = this.#slots[entry.dueTick & (this.#slots.length - 1)]!
    entry.previous = head.previous
    entry.following = head
    head.previous!.following = entry
    head.previous = entry
    if (this.#armedCount++ === 0) this.#timer?.keepAlive?.(true)
    if (entry.dueTick < this.#sleepEndTick) this.#cancelSleep()
    if (this.#timer === undefined) this.#startTimer()
  }

  /** Time until an armed entry expires, in whole ms and at least 1. */
  remainingMs(entry: WheelEntry): number {
    const elapsedMs = this.#clock.monotonic() - this.#originMs
    return Math.max(Math.ceil(entry.dueTick * this.#tickMs - elapsedMs), 1)
  }

  /** Cancels the timeout of `entry`. Does nothing if it is not armed. */
  disarm(entry: WheelEntry): void {
    if (entry.following === undefined) return
    entry.previous!.following = entry.following
    entry.following.previous = entry.previous
    entry.previous = undefined
    entry.following = undefined
    if (--this.#armedCount > 0 || this.#sleepEndTick === 0) return
    // The next call can use this timer, but it must not keep the process alive.
    if (this.#timer!.keepAlive === undefined) this.#cancelSleep()
    else this.#timer!.keepAlive(false)
  }

  #startTimer(): void {
    if (this.#canKeepTimer) return this.#sleep()
    // One tick, whatever the delay: most calls end before it, and then share this timer.
    this.#timer = this.#clock.after(this.#tickMs, this.#onTick)
    this.#canKeepTimer = this.#timer.keepAlive !== undefined
  }

  #cancelSleep(): void {
    this.#timer!.cancel()
    this.#timer = undefined
    this.#sleepEndTick = 0
  }

  /** Sets the timer to the next slot that has an entry, at most one revolution ahead. */
  #sleep(): void {
    let tick = this.#currentTick + 1
    while (this.#isSlotEmpty(tick) && tick < this.#currentTick + this.#slots.length) tick++
    let delayMs = this.#tickMs
    if (tick > this.#currentTick + 1) {
      this.#sleepEndTick = tick
      delayMs = Math.ceil(tick * this.#tickMs - (this.#clock.monotonic() - this.#originMs))
    }
    this.#timer = this.#clock.after(Math.max(delayMs, 1), this.#onTick)
  }

  #isSlotEmpty(tick: number): boolean {
    const head = this.#slots[tick & (this.#slots.length - 1)]!
    return head.following === head
  }

  readonly #onTick = (): void => {
    this.#timer = undefined
    this.#sleepEndTick = 0
    const nowTick = Math.floor((this.#clock.monotonic() - this.#originMs) / this.#tickMs)
    // After a long stall, one pass over all slots finds every entry that is due.
    const tickCount = Math.min(nowTick - this.#currentTick, this.#slots.length)
    const firstTick = this.#currentTick + 1
    this.#currentTick = nowTick
    for (let i = 0; i < tickCount; i++) this.#expireSlot(firstTick + i, nowTick)
    if (this.#armedCount > 0 && this.#timer === undefined) this.#sleep()
  }

  #expireSlot(tick: number, nowTick: number): void {
    if (this.#isSlotEmpty(tick)) return
    const head = this.#slots[tick & (this.#slots.length - 1)]!
    const dueEntries: WheelEntry[] = []
    for (let entry = head.following!; entry !== head; entry = entry.following!) {
      if (entry.dueTick <= nowTick) dueEntries.push(entry)
    }
    for (const entry of dueEntries) {
      // An earlier callback of this tick may have disarmed this entry or moved it.
      if (entry.following === undefined || entry.dueTick > nowTick) continue
      this.disarm(entry)
      try {
        entry.expire()
      } catch (error) {
        if (this.#onError === undefined) throw error
        this.#onError(error, entry)
      }
    }
  }
}
