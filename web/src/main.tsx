import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { App } from './app'
import { declareLanguage } from './i18n'
import { declareProject } from './project'
import { ErrorBoundary } from './ui/ErrorBoundary'
import './styles/base.css'
import './styles/lobby.css'
import './styles/sheet.css'
import './styles/call.css'
import './styles/meeting.css'
import './styles/lock.css'
import './styles/check.css'
import './styles/recording.css'

declareLanguage()
declareProject()
createRoot(document.getElementById('root')!).render(
  <StrictMode>
    <ErrorBoundary>
      <App />
    </ErrorBoundary>
  </StrictMode>,
)
