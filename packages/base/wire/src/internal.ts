export {
  formatAddress,
  parseAddress,
  readTarget,
  type AddressFinder,
  type AddressSource,
  type DialTarget,
} from './address.ts'
export { ByteReader } from './byte-reader.ts'
export { ByteWriter, type Long } from './byte-writer.ts'
export { Call, Calls, type CallsOptions } from './calls.ts'
export {
  Connection,
  type ConnectionHandler,
  type ConnectionLimits,
  type ConnectionOptions,
  type Encoder,
} from './connection.ts'
export { Dialer, type DialerOptions } from './dialer.ts'
export { badOption, wireError, wireErrors } from './errors.ts'
export type { FastBuffer } from './fast-buffer.ts'
export { FrameSplitter, type FrameLength, type FrameSink } from './frame-splitter.ts'
export {
  Admission,
  originOf,
  uncountedRequests,
  type AdmissionRequest,
  type Origin,
  type Trust,
} from './admission.ts'
export { watchIdle, type IdleOptions, type IdleWatchOptions } from './idle-watch.ts'
export { assertMayBind, isLoopback, listen, Listener, type ListenerOptions } from './listener.ts'
export { httpModuleFor, proxyAgentFor } from './http-agents.ts'
export { fetchOutside, openProxyTunnel } from './outgoing-http.ts'
export { peekFirstByte } from './peek.ts'
export { PendingCalls } from './pending-calls.ts'
export { findProxy, type Environment } from './proxy-rules.ts'
export { TimerWheel, WheelEntry, type TimerWheelOptions } from './timer-wheel.ts'
export { adviseOnClose, adviseOnTls } from './tls-advice.ts'
export { readBody } from './read-body.ts'
export { sendHttpRequest } from './http-request.ts'
export { HttpListener, type HttpListenerOptions } from './http-listener.ts'
export {
  authenticate,
  callerOfCertificate,
  callerOfSocket,
  closeWhenRevoked,
  describeCertificate,
  type Authentication,
  type AuthenticationContext,
} from './caller.ts'
export {
  callerHeaders,
  callersOfSocket,
  ConnectionCallers,
  findCaller,
  proofContractHeader,
  ProofWaiter,
  type RequestHeaders,
} from './request-caller.ts'
export { listEquivalents } from './equivalent-certificates.ts'
export { spiffeIdOf } from './caller.ts'
export { closeWhenLatestRevoked } from './caller.ts'
export { explainRefusal } from './refused-connection.ts'
export { pipeBody } from './pipe.ts'
