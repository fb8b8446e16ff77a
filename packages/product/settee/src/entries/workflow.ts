// Written by `npm run entries`.
import '@settee/kit/internal/node-version'

export * from '@settee/workflow'
