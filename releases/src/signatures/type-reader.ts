/** Reads the structure of types. Each question to the compiler crosses a pipe, so answers are kept. */
import { SyntaxKind, type ConstructorDeclaration, type ParameterDeclaration } from 'typescript/ast'
import {
  ObjectFlags,
  SignatureKind,
  SymbolFlags,
  TypeFlags,
  type Checker,
  type IndexInfo,
  type Signature,
  type Symbol,
  type Type,
} from 'typescript/sync'

export interface Member {
  readonly type: Type
  readonly isOptional: boolean
}

export interface Parameter extends Member {
  readonly name: string
  readonly isRest: boolean
}

export interface Call {
  readonly typeParameters: readonly Type[]
  readonly parameters: readonly Parameter[]
  readonly result: Type
  readonly signature: Signature
}

const maxTextLength = 120

export class TypeReader {
  readonly checker: Checker

  constructor(checker: Checker) {
    this.checker = checker
  }

  /** The members that a program can reach, by name. A symbol key is named after its constant. */
  readonly membersOf = cached((type): ReadonlyMap<string, Member> => {
    const symbols = this.checker.getPropertiesOfType(type).filter(({ name }) => !isPrivate(name))
    const types = symbols.length > 0 ? this.checker.getTypeOfSymbol(symbols) : []
    return new Map(
      symbols.map(({ name, flags }, i) => [
        name.replace(/^.{1,2}@(\w+)@\d+$/, '[$1]'),
        { type: types[i]!, isOptional: (flags & SymbolFlags.Optional) !== 0 },
      ]),
    )
  })

  readonly callsOf = cached((type) => this.#readCalls(type, SignatureKind.Call))

  readonly constructorsOf = cached((type) => this.#readCalls(type, SignatureKind.Construct))

  readonly indexesOf = cached((type): readonly IndexInfo[] =>
    this.checker.getIndexInfosOfType(type),
  )

  /** The alternatives of a union, or the type itself. */
  readonly variantsOf = cached((type): readonly Type[] => {
    if (type.flags & TypeFlags.Never) return []
    return type.isUnionType() ? type.getTypes() : [type]
  })

  readonly argumentsOf = cached((type): readonly Type[] => {
    if (!type.isTypeReference()) return type.getAliasTypeArguments()
    return this.checker.getTypeArguments(type)
  })

  readonly constraintOf = cached(
    (type): Type =>
      (type.isTypeParameter() ? type.getConstraint() : undefined) ?? this.checker.getUnknownType(),
  )

  readonly listKindOf = cached((type): 'array' | 'tuple' | 'none' => {
    if (!type.isTypeReference()) return 'none'
    if (type.getTarget().isTupleType()) return 'tuple'
    return this.checker.isArrayType(type) ? 'array' : 'none'
  })

  /** All instantiations of one generic declaration have the same origin. */
  readonly originOf = cached((type): string => {
    const isMapped = type.isObjectType() && (type.objectFlags & ObjectFlags.Mapped) !== 0
    const symbol = isMapped ? undefined : (type.getSymbol() ?? type.getAliasSymbol())
    return symbol === undefined ? `type ${type.id}` : `symbol ${symbol.id}`
  })

  /** Whether it is a class or has a required method, unlike options and other plain data. */
  readonly hasBehavior = cached((type): boolean => {
    if ((type.getSymbol()?.flags ?? 0) & SymbolFlags.Class) return true
    return this.membersOf(type)
      .values()
      .some((member) => !member.isOptional && this.callsOf(member.type).length > 0)
  })

  nameOf(type: Type): string {
    return (type.getAliasSymbol() ?? type.getSymbol())?.name ?? ''
  }

  format(type: Type): string {
    const text = this.checker.typeToString(type)
    return text.length > maxTextLength ? `${text.slice(0, maxTextLength)}…` : text
  }

  #readCalls(type: Type, kind: SignatureKind): Call[] {
    if (!(type.flags & (TypeFlags.Object | TypeFlags.Intersection))) return []
    return this.checker
      .getSignaturesOfType(type, kind)
      .filter((signature) => kind === SignatureKind.Call || !isPrivateConstructor(signature))
      .map((signature) => ({
        signature,
        typeParameters: signature.getTypeParameters(),
        parameters: signature.getParameters().map((symbol, i, all) => ({
          name: symbol.name,
          type: this.checker.getParameterType(signature, i)!,
          isOptional: isOptionalParameter(symbol),
          isRest: signature.hasRestParameter && i === all.length - 1,
        })),
        result: this.checker.getReturnTypeOfSignature(signature)!,
      }))
  }
}

/** The compiler's flag for an optional element of a tuple that has become a parameter. */
const optionalParameterFlag = 1 << 14

function isOptionalParameter(symbol: Symbol): boolean {
  if (symbol.checkFlags & optionalParameterFlag) return true
  const node = symbol.valueDeclaration?.resolve() as ParameterDeclaration | undefined
  return (node?.questionToken ?? node?.initializer ?? node?.dotDotDotToken) !== undefined
}

function isPrivateConstructor({ declaration }: Signature): boolean {
  const node = declaration?.resolve() as ConstructorDeclaration | undefined
  return node?.modifiers?.some(({ kind }) => kind === SyntaxKind.PrivateKeyword) ?? false
}

function isPrivate(name: string): boolean {
  return /^(#|.{1,2}#\d+@#)/.test(name)
}

function cached<Value>(read: (type: Type) => Value): (type: Type) => Value {
  const values = new Map<Type, Value>()
  return (type) => {
    if (!values.has(type)) values.set(type, read(type))
    return values.get(type)!
  }
}
