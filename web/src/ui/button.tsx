import type { ButtonHTMLAttributes } from 'react'
import './controls.css'

export type Props = ButtonHTMLAttributes<HTMLButtonElement> & {
  kind?: 'plain' | 'main' | 'bad' | 'quiet'
  busy?: boolean // something is under way that the button has begun
}

export function Button({ kind = 'plain', busy = false, disabled, className = '', ...rest }: Props) {
  return (
    <button
      type="button"
      className={`button ${kind} ${className}`}
      disabled={disabled ?? busy}
      aria-busy={busy || undefined}
      {...rest}
    />
  )
}
