import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createManualClock, createSeededRandom, systemClock, type Clock } from '@settee/kit'
import type { SystemTimer } from '@settee/kit/internal'
import { TimerWheel, WheelEntry } from './timer-wheel.ts'

class Alarm extends WheelEntry {
  expiredAtMs: number | undefined
  readonly #onExpire: (alarm: Alarm) => void
  constructor(onExpire: (alarm: Alarm) => void) {
    super()
    this.#onExpire = onExpire
  }
  expire(): void {
    this.#onExpire(this)
  }
}

/** A manual clock whose timers have `keepAlive`, like those of the system's clock. */
function createKeepingClock() {
  const clock = createManualClock()
  const aliveTimers = new Set<object>()
  const counts = { timers: 0 }
  const after: Clock['after'] = (delayMs, callback) => {
    const timer = clock.after(delayMs, () => (aliveTimers.delete(timer), callback()))
    aliveTimers.add(timer)
    counts.timers++
    return {
      cancel: () => (aliveTimers.delete(timer), timer.cancel()),
      keepAlive: (isOn) => {
        if (isOn) aliveTimers.add(timer)
        else aliveTimers.delete(timer)
      },
    }
  }
  return { clock: { ...clock, after }, aliveTimers, counts }
}

describe('timer wheel with timers that need not keep the process alive', () => {
  test('calls in a row share a timer, which keeps the process alive only during a call', () => {
    const { clock, aliveTimers, counts } = createKeepingClock()
    const wheel = new TimerWheel({ clock })
    const call = new Alarm(() => assert.fail('expired'))
    for (let i = 0; i < 300; i++) {
      wheel.arm(call, 3000)
      assert.equal(aliveTimers.size, 1)
      clock.advance(15)
      wheel.disarm(call)
      assert.equal(aliveTimers.size, 0)
      clock.advance(15)
    }
    assert.ok(counts.timers <= 5, `${counts.timers} timers`)
  })

  test('expires never early and at most one tick late, while the wheel is often empty', () => {
    const { clock } = createKeepingClock()
    const wheel = new TimerWheel({ clock, slotCount: 16 })
    const random = createSeededRandom(5)
    const dueTimes = new Map<Alarm, number>()
    const arm = (alarm: Alarm): void => {
      const delayMs = random.below(random.below(2) === 0 ? 50 : 500)
      wheel.arm(alarm, delayMs)
      dueTimes.set(alarm, clock.monotonic() + delayMs)
    }
    const onExpire = (alarm: Alarm): void => {
      assert.ok(clock.monotonic() >= dueTimes.get(alarm)!)
      dueTimes.delete(alarm)
      if (random.below(3) === 0) arm(alarm)
    }
    const alarms = [new Alarm(onExpire), new Alarm(onExpire), new Alarm(onExpire)]
    for (let i = 0; i < 20_000; i++) {
      const alarm = alarms[random.below(3)]!
      const dice = random.below(20)
      if (dice === 0) arm(alarm)
      else if (dice === 1 && dueTimes.delete(alarm)) wheel.disarm(alarm)
      clock.advance(random.below(10))
      for (const dueMs of dueTimes.values()) assert.ok(clock.monotonic() < dueMs + 20)
    }
  })

  test("the system's timers stop and resume keeping the process alive", () => {
    const countTimers = () =>
      process.getActiveResourcesInfo().filter((one) => one === 'Timeout').length
    const otherCount = countTimers()
    const timer: SystemTimer = systemClock.after(60_000, () => {})
    const counts = [false, true].map((isOn) => (timer.keepAlive!(isOn), countTimers() - otherCount))
    timer.cancel()
    assert.deepEqual(counts, [0, 1])
  })
})

describe('timer wheel', () => {
  test('expires never early and at most one tick late, also beyond one revolution', () => {
    const clock = createManualClock()
    const wheel = new TimerWheel({ clock, tickMs: 10, slotCount: 8 })
    const random = createSeededRandom(3)
    const alarms: { alarm: Alarm; dueMs: number }[] = []
    for (let i = 0; i < 500; i++) {
      const delayMs = random.below(1000)
      const alarm = new Alarm((self) => (self.expiredAtMs = clock.monotonic()))
      wheel.arm(alarm, delayMs)
      alarms.push({ alarm, dueMs: clock.monotonic() + delayMs })
      clock.advance(random.below(7))
    }
    clock.advance(2000)
    for (const { alarm, dueMs } of alarms) {
      assert.ok(alarm.expiredAtMs !== undefined && alarm.expiredAtMs >= dueMs)
      assert.ok(alarm.expiredAtMs <= dueMs + 20, `${alarm.expiredAtMs - dueMs} ms late`)
    }
    assert.equal(wheel.armedCount, 0)
    assert.equal(clock.pendingCount, 0)
  })

  test('a long delay wakes the process once per revolution, and not at all once disarmed', () => {
    const clock = createManualClock()
    let timerCount = 0
    const wheel = new TimerWheel({
      clock: { ...clock, after: (delayMs, tick) => (timerCount++, clock.after(delayMs, tick)) },
    })
    const poll = new Alarm(() => assert.fail('expired'))
    wheel.arm(poll, 30_000)
    clock.advance(20_000)
    assert.ok(timerCount <= 6, `${timerCount} timers`)
    wheel.disarm(poll)
    assert.equal(clock.pendingCount, 0)
  })

  test('a short delay is kept while the wheel waits for a long one', () => {
    const clock = createManualClock()
    const wheel = new TimerWheel({ clock })
    const note = (self: Alarm): number => (self.expiredAtMs = clock.monotonic())
    const [long, short] = [new Alarm(note), new Alarm(note)]
    wheel.arm(long, 4000)
    clock.advance(1000)
    wheel.arm(short, 50)
    clock.advance(5000)
    assert.deepEqual([short.expiredAtMs, long.expiredAtMs], [1050, 4000])
  })

  test('a disarmed entry does not expire, and disarming twice is harmless', () => {
    const clock = createManualClock()
    const wheel = new TimerWheel({ clock })
    const alarm = new Alarm(() => assert.fail('expired'))
    wheel.arm(alarm, 50)
    wheel.disarm(alarm)
    wheel.disarm(alarm)
    clock.advance(1000)
    assert.equal(wheel.armedCount, 0)
  })

  test('a callback may disarm and re-arm entries of its own slot', () => {
    const clock = createManualClock()
    const wheel = new TimerWheel({ clock, slotCount: 4 })
    const expired: string[] = []
    const third = new Alarm(() => expired.push('third'))
    const second = new Alarm(() => expired.push('second'))
    const first = new Alarm(() => {
      expired.push('first')
      wheel.disarm(second)
      wheel.arm(third, 100)
    })
    for (const alarm of [first, second, third]) wheel.arm(alarm, 50)
    clock.advance(60)
    assert.deepEqual(expired, ['first'])
    clock.advance(110)
    assert.deepEqual(expired, ['first', 'third'])
  })

  test('a delay counts from the time that the caller has read', () => {
    const clock = createManualClock()
    const wheel = new TimerWheel({ clock })
    const early = new Alarm((self) => (self.expiredAtMs = clock.monotonic()))
    const startMs = clock.monotonic()
    clock.advance(70)
    wheel.arm(early, 100, startMs)
    clock.advance(100)
    assert.equal(early.expiredAtMs, 100)
  })

  test('after a long stall all due entries expire in one tick', () => {
    const clock = createManualClock()
    const wheel = new TimerWheel({ clock: { ...clock, after: () => ({ cancel() {} }) } })
    let count = 0
    for (let i = 0; i < 100; i++) wheel.arm(new Alarm(() => count++), i * 97)
    // The tick callback is captured by a second wheel whose clock jumps in one step.
    const ticks: (() => void)[] = []
    const jumping = new TimerWheel({
      clock: { ...clock, after: (_delayMs, tick) => (ticks.push(tick), { cancel() {} }) },
    })
    for (let i = 0; i < 100; i++) jumping.arm(new Alarm(() => count++), i * 97)
    clock.advance(60_000)
    ticks.shift()!()
    assert.equal(count, 100)
  })
})
