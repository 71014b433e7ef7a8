import { useState } from 'react'
import { Button } from './button'

export function Copy({ text, what }: { text: string; what: string }) {
  const [done, setDone] = useState(false)
  // without HTTPS or loopback a page has no clipboard
  return (
    isSecureContext && (
      <Button
        kind="quiet"
        aria-label={`Copy ${what}`}
        onClick={() => {
          void navigator.clipboard.writeText(text).then(() => {
            setDone(true)
            setTimeout(() => setDone(false), 1500)
          })
        }}
      >
        {done ? 'Copied' : 'Copy'}
      </Button>
    )
  )
}
