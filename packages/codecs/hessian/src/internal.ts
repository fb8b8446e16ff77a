/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { copyJavaOrigin, identifyJavaBean, listJavaEntries } from './codecs/origins.ts'
export { findJavaMember } from './java-type.ts'
