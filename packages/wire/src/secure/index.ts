export { createCertificate, type Certificate, type CertificateOptions } from './certificate.ts'
export { Credentials, type CredentialFiles } from './credentials.ts'
export { proxyHeaderLength } from './proxy-header.ts'
export { refusals, StrictGate, type Refusal, type StrictGateOptions } from './strict-gate.ts'
