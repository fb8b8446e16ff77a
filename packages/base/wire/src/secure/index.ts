export { Accounts, isFull } from './accounts.ts'
export { createCertificate, type Certificate, type CertificateOptions } from './certificate.ts'
export { Credentials, type CredentialFiles } from './credentials.ts'
export { findValidityDelayMs, readValidityPeriod } from './credentials.ts'
export { tryTlsFiles, type TlsFiles, type TlsRole } from './tls-trial.ts'
export { parseCertificates } from '@settee/kit/internal/pem'
export { addNetwork, isListed, Networks } from './networks.ts'
export { proxyHeaderLength } from './proxy-header.ts'
export {
  refusals,
  StrictAdmission,
  type Refusal,
  type StrictAdmissionOptions,
} from './strict-admission.ts'
export { parseTrustedNetworks } from './trusted-networks.ts'
