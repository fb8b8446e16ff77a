/** Two sites for tests, each with its own control plane and a gateway: `shop` dials `bank`. */
import type { RunningApp } from '@settee/boot'
import {
  startLinkedSites,
  type LinkedSite,
  type LinkedSiteOptions,
} from '@settee/test-support/gateway'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createControlPlane } from '../../src/index.ts'

export interface SiteOptions extends Omit<LinkedSiteOptions, 'url'> {
  /** Further flags of the control plane. */
  readonly planeArgv?: readonly string[]
}

export interface Site extends LinkedSite {
  readonly plane: RunningApp
  /** The value of `--url` for the site's applications. */
  readonly url: string
}

/** The settings of a control plane that logs nothing. */
export const silent = { 'log.level': 'off' }

/** Resolves when the link is open. Disposing `stack` stops everything. */
export async function startSites(
  stack: AsyncDisposableStack,
  options: { readonly shop?: SiteOptions; readonly bank?: SiteOptions } = {},
): Promise<{ shop: Site; bank: Site }> {
  const shopPlane = await startControlPlane(stack, createControlPlane(), {
    settings: silent,
    argv: options.shop?.planeArgv ?? [],
  })
  const bankPlane = await startControlPlane(stack, createControlPlane(), {
    settings: silent,
    argv: options.bank?.planeArgv ?? [],
  })
  const { shop, bank } = await startLinkedSites(stack, {
    shop: { ...options.shop, url: shopPlane.url },
    bank: { ...options.bank, url: bankPlane.url },
  })
  return {
    shop: { ...shop, plane: shopPlane, url: shopPlane.url },
    bank: { ...bank, plane: bankPlane, url: bankPlane.url },
  }
}
