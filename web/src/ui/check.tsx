import type { ReactNode } from 'react'
import './controls.css'

type CheckProps = { label: ReactNode; checked: boolean; onChange: (on: boolean) => void; disabled?: boolean }

export function Check({ label, checked, onChange, disabled }: CheckProps) {
  return (
    <label className="check">
      <input type="checkbox" checked={checked} disabled={disabled} onChange={(e) => onChange(e.target.checked)} />
      {label}
    </label>
  )
}
