/** The code that analyses, records and undoes statements. Import it through load-engine.ts. */
export { analyzeSql } from './analyze-sql.ts'
export { runLockFirst } from './lock-first/run.ts'
export { prepareChange } from './record/change.ts'
export { undoRecords } from './undo/attempts.ts'
export { previewRecords } from './undo/preview.ts'
