/** The keys under which a history records steps and their compensations. */

/** Appended to the key of a step, it gives the key of the step's compensation. @format */
export const undoSuffix = '!undo'
