/** Keeps an action on many items within the count that the operator has seen. */
import { mqError } from '../errors.ts'
import { mqMessages } from '../message-catalog.ts'

export function checkCount(count: number, maxCount = Infinity): void {
  if (count > maxCount)
    throw mqError('SETTEE_MQ_REFUSED', mqMessages.format('mq.moreThanShown', { count, maxCount }))
}
