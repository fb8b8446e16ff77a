/** Keys, labels and messages. They are pure, and also load in a browser. */
export { stepKeyOf, undoSuffix } from './core/step-key.ts'
export { entryLabels, shownStatusOf, statusLabels } from './labels.ts'
export { stepMessages } from './message-catalog.ts'
export { parseFullName } from './protocol/full-name.ts'
