import { lazy, Suspense } from 'react'
import './statement.css'

export type Props = { text: string; profile: 'emqx' | 'aws'; onChange: (text: string) => void }

const SqlEditor = lazy(() => import('./sqleditor').then((m) => ({ default: m.SqlEditor })))

// Statement edits SQL. The editor is loaded when it is first shown.
export function Statement(props: Props) {
  return <Suspense fallback={<div className="statement" aria-busy />}><SqlEditor {...props} /></Suspense>
}
