/**
 * Connects the registry to config, which stores drains, overrides and static instances as documents.
 * Neither package depends on the other. A document needs no new journal stream, so earlier releases
 * can still open the data.
 */
import type { Module } from '@settee/boot/internal'
import { documentsOf } from '@settee/config/internal/module'
import { createRegistryModule } from '@settee/registry/internal/module'

/** The registry module. It must come after `config` in the list of modules. */
export const registry: Module = createRegistryModule((ctx, dataId) => {
  const key = { namespace: 'default', group: 'SETTEE_REGISTRY', dataId }
  const documents = documentsOf(ctx)
  return {
    repairAdvice: `restore an earlier version with settee config revert ${key.dataId} VERSION --group ${key.group}`,
    read: () => documents.read(key),
    onUnreadable: (version) => documents.reportUnreadable(key, version),
    // The change log already has an entry for the action, so the write does not get a second one.
    write: async (content, ifVersion, { by, why }) =>
      documents.writeUnlogged(key, content, { by, why, ifVersion }),
  }
})
