/** Mounts the console when its sections have been loaded. */
import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { App } from './app.tsx'
import { loadSections } from './sections.ts'
import { themeClass } from './theme.ts'
import './styles/base.css'
import './styles/shell.css'
import './styles/pieces.css'
import './styles/records.css'
import './styles/series.css'
import './styles/pages.css'

document.documentElement.classList.add(themeClass)
const root = document.querySelector('#root')
if (root === null) throw new Error('index.html has no element #root')
const sections = await loadSections()
createRoot(root).render(
  <StrictMode>
    <App sections={sections} />
  </StrictMode>,
)
