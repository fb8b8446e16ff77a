/** The servers that a command runs apart from the control plane. */
import { serveOptions } from '@settee/kv/internal/options'

/** Their settings, whose variables a shell in such a server's container also has. */
export const standaloneServerKeys: readonly string[] = Object.keys(serveOptions)
