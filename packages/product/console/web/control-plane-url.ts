/** The value of `--url` for the commands that pages suggest. */

/** Under a path, the page's origin may be that of an application. */
export function suggestControlPlaneUrl(): string {
  return location.pathname === '/' ? location.origin : 'CONTROL_PLANE_URL'
}
