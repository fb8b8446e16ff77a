/** What is known about the classes of the JDK, whose class files are on no class path. */

/** Types that any value may have. `Void` is always null. */
export const untypedJdkClasses: readonly string[] = [
  ...'Object Number Comparable CharSequence Cloneable Enum Void'
    .split(' ')
    .map((name) => `java.lang.${name}`),
  'java.io.Serializable',
]

/** The constants of the JDK's enums that appear in service interfaces. */
export const jdkEnums: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    'java.math.RoundingMode': 'UP DOWN CEILING FLOOR HALF_UP HALF_DOWN HALF_EVEN UNNECESSARY',
    'java.time.DayOfWeek': 'MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY',
    'java.time.Month':
      'JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER',
    'java.util.concurrent.TimeUnit':
      'NANOSECONDS MICROSECONDS MILLISECONDS SECONDS MINUTES HOURS DAYS',
  }).map(([className, constants]) => [className, constants.split(' ')]),
)

/** Dubbo's callback for the messages of a stream. */
export const streamObserver = 'org.apache.dubbo.common.stream.StreamObserver'
/** With SOFARPC's counterpart. */
export const streamObservers: readonly string[] = [
  streamObserver,
  'com.alipay.sofa.rpc.transport.SofaStreamObserver',
]

export function isJdkClass(name: string): boolean {
  return name.startsWith('java.')
}

export function isJdkThrowable(name: string): boolean {
  return isJdkClass(name) && /(Throwable|Exception|Error)$/.test(name)
}

/** The collections of the JDK are named after their interface, such as `ConcurrentSkipListMap`. */
export function findCollectionKind(name: string): 'list' | 'set' | 'map' | undefined {
  if (name === 'java.lang.Iterable') return 'list'
  const simpleName = /^java\.util\.(?:concurrent\.)?(\w+)$/.exec(name)?.[1] ?? ''
  if (/(List|Collection|Queue|Deque|Vector|Stack)$/.test(simpleName)) return 'list'
  if (/(?<!Bit)Set$/.test(simpleName)) return 'set'
  return /(Map|Hashtable|Properties)$/.test(simpleName) ? 'map' : undefined
}
