/** Functions of `drivers`, with the parameter types under which this package has released them. */
import { answerLimitOf as sharedAnswerLimitOf, type AnswerLimit } from '@settee/drivers/internal'
import type { AtOptions } from '../resource.ts'

export const answerLimitOf: (options: AtOptions) => AnswerLimit = sharedAnswerLimitOf
