/** Parses the descriptors and generic signatures of class files (JVM specification 4.3 and 4.7.9). */

/** A use of a type, as Java source writes it. */
export interface TypeUse {
  readonly kind: 'primitive' | 'class' | 'array' | 'variable' | 'wildcard'
  /** Such as `int`, `a.B$C` or `T`. Empty for an array and a wildcard. */
  readonly name: string
  /** The type arguments of a class, the element of an array, or the upper bound of a wildcard. */
  readonly parts: readonly TypeUse[]
  /** Undefined unless an annotation declares it. */
  isNullable?: boolean
  /** What Java says about the type beyond this description. */
  readonly loss?: 'lowerBound' | 'furtherBounds' | 'recursiveBound' | 'outerVariable'
}

export interface TypeParameter {
  readonly name: string
  /** The first bound, which is the one that erasure uses. */
  readonly bound: TypeUse
}

export interface Signature {
  readonly typeParameters: readonly TypeParameter[]
  /** Empty except for a method. */
  readonly parameters: readonly TypeUse[]
  /** The type of a field, the result of a method, or the superclass and interfaces of a class. */
  readonly types: readonly TypeUse[]
}

const primitiveByLetter: ReadonlyMap<string, string> = new Map(
  'Bbyte Cchar Ddouble Ffloat Iint Jlong Sshort Zboolean Vvoid'
    .split(' ')
    .map((entry) => [entry[0]!, entry.slice(1)]),
)

const maxDepth = 64

export function classUse(name: string, ...parts: readonly TypeUse[]): TypeUse {
  return { kind: 'class', name, parts }
}

/** @throws RangeError if the text is malformed. */
export function parseSignature(text: string): Signature {
  let at = 0
  const skip = (character: string): boolean => text[at] === character && ++at > 0
  const readName = (): string => {
    const name = /^[^.:;<>]+/.exec(text.slice(at))?.[0]
    if (name === undefined) throw new RangeError('a signature lacks a name')
    at += name.length
    return name.replaceAll('/', '.')
  }
  const readClass = (depth: number): TypeUse => {
    // The arguments of an enclosing class, as in `Outer<T>.Inner`, are dropped.
    for (let name = readName(); ; name += `$${readName()}`) {
      const parts: TypeUse[] = []
      if (skip('<')) while (!skip('>')) parts.push(readType(depth + 1))
      if (skip(';')) return { kind: 'class', name, parts }
      if (!skip('.')) throw new RangeError('a signature is malformed')
    }
  }
  const readType = (depth: number): TypeUse => {
    if (depth > maxDepth) throw new RangeError(`a type has more than ${maxDepth} levels`)
    if (skip('L')) return readClass(depth)
    if (skip('[')) return { kind: 'array', name: '', parts: [readType(depth + 1)] }
    if (skip('+')) return { kind: 'wildcard', name: '', parts: [readType(depth + 1)] }
    if (skip('*')) return { kind: 'wildcard', name: '', parts: [] }
    // A lower bound does not limit the values that Java may send.
    if (skip('-') && readType(depth + 1)) {
      return { kind: 'wildcard', name: '', parts: [], loss: 'lowerBound' }
    }
    const isVariable = skip('T')
    const name = isVariable ? readName() : primitiveByLetter.get(text[at] ?? '')
    if (name === undefined) throw new RangeError('a signature is malformed')
    at++
    return { kind: isVariable ? 'variable' : 'primitive', name, parts: [] }
  }
  const typeParameters: TypeParameter[] = []
  if (skip('<')) {
    while (!skip('>')) {
      const name = readName()
      const bounds: TypeUse[] = []
      while (skip(':')) if (text[at] !== ':') bounds.push(readType(0))
      const bound = bounds[0] ?? classUse('java.lang.Object')
      typeParameters.push({
        name,
        bound: bounds.length > 1 ? { ...bound, loss: 'furtherBounds' } : bound,
      })
    }
  }
  const parameters: TypeUse[] = []
  if (skip('(')) while (!skip(')')) parameters.push(readType(0))
  const types = [readType(0)]
  while (at < text.length && text[at] !== '^') types.push(readType(0))
  return { typeParameters, parameters, types }
}

/** What `Class.getName()` returns for a type without variables, such as `[Ljava.lang.String;`. */
export function classNameOf({ kind, name, parts }: TypeUse): string {
  if (kind !== 'array') return name
  const element = parts[0]!
  if (element.kind === 'array') return `[${classNameOf(element)}`
  if (element.kind !== 'primitive') return `[L${element.name};`
  return `[${[...primitiveByLetter].find(([, primitive]) => primitive === element.name)![0]}`
}

/** The reverse of {@link classNameOf}. It also reads the spelling of Java source, such as `int[]`. */
export function parseClassName(name: string): TypeUse {
  if (name.startsWith('[')) return parseSignature(name.replaceAll('.', '/')).types[0]!
  if (name.endsWith('[]')) {
    return { kind: 'array', name: '', parts: [parseClassName(name.slice(0, -2))] }
  }
  const isPrimitive = [...primitiveByLetter.values()].includes(name)
  return { kind: isPrimitive ? 'primitive' : 'class', name, parts: [] }
}

/** `Line` for `com.acme.Order$Line`. */
export function simpleNameOf(className: string): string {
  return /[^.$]+\$*$/.exec(className)?.[0] ?? className
}
