/** The request fields that bound an action on many items, or select a page of them. */
import { requestFields } from '@settee/boot/internal/api'
import * as v from 'valibot'

const { whole } = requestFields

export const maxCount = v.optional(
  whole('Change nothing if more than this many would be affected.'),
)
export const skip = v.optional(whole('Number of items to skip, for a later page.'))
