/**
 * The names of earlier releases that `settee` keeps working; see docs/reference/deprecated.md.
 *
 * Each is a value that warns at its first use, which `export * as` could not do, and a namespace
 * with the types that the package had in release 0157875.
 */
import { deprecateObject, type Methods } from '@settee/kit'
import * as Registry from '@settee/registry'
import * as Rpc from '@settee/rpc'
import * as Tx from '@settee/tx'

function deprecatePackage<Exports extends object>(name: string, exports: Exports): Exports {
  const advice = `use import * as ${name} from 'settee/${name}' or '@settee/${name}'`
  return deprecateObject(`import { ${name} } from 'settee'`, advice, exports)
}

interface PgPool {
  connect(): Promise<object>
  query(...args: never[]): unknown
  readonly options: object
}

/** @deprecated Use `import * as registry from '@settee/registry'`. */
export const registry: typeof Registry = deprecatePackage('registry', Registry)
/** @deprecated Use `import * as registry from '@settee/registry'`. */
export declare namespace registry {
  export type OnChange = Registry.OnChange
  export type Publication = Registry.Publication
  export type RegistryClient = Registry.RegistryClient
  export type RegistryClientOptions = Registry.RegistryClientOptions
  export type Subscription = Registry.Subscription
}

/** @deprecated Use `import * as rpc from '@settee/rpc'`. */
export const rpc: typeof Rpc = deprecatePackage('rpc', Rpc)
/** @deprecated Use `import * as rpc from '@settee/rpc'`. */
export declare namespace rpc {
  export type AnyMethod = Rpc.AnyMethod
  export type Balancing = Rpc.Balancing
  export type CallInfo = Rpc.CallInfo
  export type CallOptions = Rpc.CallOptions
  export type ClientOf<Offered extends Methods> = Rpc.ClientOf<Offered>
  export type ClientOptions = Rpc.ClientOptions
  export type Contract<Offered extends Methods> = Rpc.Contract<Offered>
  export type ContractOptions = Rpc.ContractOptions
  export type HandlersOf<Offered extends Methods> = Rpc.HandlersOf<Offered>
  export type Method<Request, Response> = Rpc.Method<Request, Response>
  export type MethodOptions<Request, Response> = Rpc.MethodOptions<Request, Response>
  export type ProviderUrl = Rpc.ProviderUrl
  export type RpcClient = Rpc.RpcClient
  export type RpcClientOptions = Rpc.RpcClientOptions
  export type RpcServer = Rpc.RpcServer
  export type RpcServerOptions = Rpc.RpcServerOptions
  export type StandardSchema<Output> = Rpc.StandardSchema<Output>
  export type StandardSchemaResult<Output> = Rpc.StandardSchemaResult<Output>
}

/** @deprecated Use `import * as tx from '@settee/tx'`. */
export const tx: typeof Tx = deprecatePackage('tx', Tx)
/** @deprecated Use `import * as tx from '@settee/tx'`. */
export declare namespace tx {
  export type GlobalStatus = Tx.GlobalStatus
  export type Propagation = Tx.Propagation
  export type Tx = Tx.Tx
  export type TxErrorCode = Tx.TxErrorCode
  export type TxOptions = Tx.TxOptions
  export type TxRunOptions = Tx.TxRunOptions
}
