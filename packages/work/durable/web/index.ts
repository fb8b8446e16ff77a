/** The parts of the console's pages that load after the first page. */
export { VersionsPanel } from './application-panel.tsx'
export { StatusLabel, stepLabel, toneOf, Waits } from './components.tsx'
export { DefinitionsPage } from './definitions-page.tsx'
export { FailurePanel, LogPanel } from './diagnosis.tsx'
export { InstanceList, type ListFilter } from './instance-list.tsx'
export { createSignalId, JsonField } from './json-field.tsx'
export { titleOf, useVersions, type KindView } from './kind.ts'
export { useFrozenInDialog } from './use-frozen.ts'
