/** The period up to now that the map and the statistics cover. It is stored in the URL. */
import { defaultPresets, timeRangeOf, type PageProps } from '@settee/console/internal/web'

export const defaultMinutes = 15

/** The fields with which a link keeps the chosen period. */
export function periodFields(minutes: number): { readonly minutes: number | undefined } {
  return { minutes: minutes === defaultMinutes ? undefined : minutes }
}

export function minutesOf(fields: PageProps['fields']): number {
  return defaultPresets.find((preset) => preset === timeRangeOf(fields).minutes) ?? defaultMinutes
}
