import { lazy, Suspense } from 'react'
import './statement.css'

export type Props = { text: string; profile: 'emqx' | 'aws' | undefined; onChange: (text: string) => void }
export type DatabaseProps = { label: string; text: string; onChange: (text: string) => void }

const DatabaseEditor = lazy(() => import('./sqleditor').then((m) => ({ default: m.DatabaseEditor })))
const SqlEditor = lazy(() => import('./sqleditor').then((m) => ({ default: m.SqlEditor })))

// Statement edits SQL. The editor is loaded when it is first shown.
export function Statement(props: Props) {
  return (
    <Suspense fallback={<div className="statement" aria-busy />}>
      <SqlEditor {...props} />
    </Suspense>
  )
}

// DatabaseStatement edits a statement in the SQL of a database.
export function DatabaseStatement(props: DatabaseProps) {
  return (
    <div className="field">
      <span className="statement-label" aria-hidden>
        {props.label}
      </span>
      <Suspense fallback={<div className="statement" aria-busy />}>
        <DatabaseEditor {...props} />
      </Suspense>
    </div>
  )
}
