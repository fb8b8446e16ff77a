/** Creates the contract of a Java interface at run time, as the generated source would. */
import {
  findSimpleJavaType,
  java,
  type JavaBeanType,
  type JavaException,
  type JavaType,
} from '@settee/hessian/internal'
import { defineContract, type Contract } from '@settee/kit/internal'
import { javaMethod } from '@settee/rpc/internal/java'
import { ClassPath } from '../class-path/class-path.ts'
import { chooseKeys } from './method-keys.ts'
import { isWrappedAsNullable, keyOf } from './model.ts'
import type { Instance, JavaModel, ServiceModel, Shape } from './model.ts'
import { readServices } from './read-services.ts'

/** Reads only the overloads of one method, so the classes of other methods may be missing. */
export function loadJavaContract(
  path: string,
  interfaceName: string,
  methodName: string,
  untyped: readonly string[],
): Contract {
  using classPath = new ClassPath([path])
  const model = readServices(classPath, [interfaceName], { methods: [methodName], untyped })
  return createContract(model, model.services[0]!)
}

export function createContract(model: JavaModel, service: ServiceModel): Contract {
  const declaredTypes = new Map<string, JavaType>()
  const createType = (shape: Shape): JavaType => {
    const type = createNonNullType(shape, shape.parts.map(createType) as [JavaType, JavaType])
    return isWrappedAsNullable(shape, model) ? java.nullable(type) : type
  }
  const createNonNullType = (shape: Shape, [first, second]: [JavaType, JavaType]): JavaType => {
    const { kind, name } = shape
    if (kind === 'simple') return findSimpleJavaType(name)!
    if (kind === 'object' || kind === 'throwable') return java[kind]
    if (kind === 'list' || kind === 'set' || kind === 'stringMap') return java[kind](first, name)
    if (kind === 'map') return java.map(first, second, name)
    if (kind === 'array') return java.array(first)
    return java.lazy(() => declaredTypes.get(keyOf(shape))!)
  }
  const createMember = (shape: Shape): JavaType => {
    const type = declaredTypes.get(keyOf(shape))!
    return type.kind === 'enum' ? java.enumObject(shape.name, type as JavaType<string>) : type
  }
  const declare = ({ declaration, fields, subclasses }: Instance): JavaType => {
    const { kind, className, constants } = declaration
    if (kind === 'enum') return java.enum(className, constants)
    if (kind === 'subclasses') return java.subclasses(className, () => subclasses.map(createMember))
    if (kind === 'withSubclasses') {
      return java.lazy(() => {
        const [base, ...members] = subclasses.map(createMember)
        return java.withSubclasses(base as JavaBeanType, members)
      })
    }
    const entries = fields.map(({ name, shape }) => [name, createType(shape)] as const)
    if (kind === 'exception') return java.exception(className, Object.fromEntries(entries))
    return java.bean(className, Object.fromEntries(entries))
  }
  for (const [key, instance] of model.instances) declaredTypes.set(key, declare(instance))
  const entries = [...chooseKeys(service)].map(([key, method]) => {
    const { name, parameterNames, streams } = method
    const types = method.parameters.map(({ shape, erasedClassName }) =>
      erasedClassName === undefined
        ? createType(shape)
        : java.erased(erasedClassName, createType(shape)),
    )
    const namedTypes = parameterNames?.map((one, index) => [one, types[index]!] as const)
    const parameters = namedTypes === undefined ? types : Object.fromEntries(namedTypes)
    const returns = createType(method.result)
    const throws = method.exceptions.map((one) =>
      typeof one === 'string' ? one : (declaredTypes.get(keyOf(one)) as JavaType<JavaException>),
    )
    const options = { name, parameters, returns, throws }
    return [key, javaMethod({ ...options, ...(streams !== undefined && { streams }) })] as const
  })
  return defineContract(service.className, Object.fromEntries(entries))
}
