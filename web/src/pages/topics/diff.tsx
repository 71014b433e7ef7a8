import { diffLines, diffWords } from 'diff'
import { useMemo } from 'react'

const longest = 20_000 // characters; longer texts take too long to compare

// Diff shows how a payload differs from the one before.
export function Diff({ old, now }: { old: string; now: string }) {
  const parts = useMemo(() => {
    if (old === now || old.length + now.length > longest) {
      return []
    }
    return now.includes('\n') ? diffLines(old, now) : diffWords(old, now)
  }, [old, now])
  if (parts.length === 0 || old === '') {
    return null
  }
  return (
    <details>
      <summary className="muted">Changes since the previous message</summary>
      <pre className="diff" tabIndex={0}>
        {parts.map((p, i) =>
          p.added ? (
            <ins key={i}>{p.value}</ins>
          ) : p.removed ? (
            <del key={i}>{p.value}</del>
          ) : (
            <span key={i}>{p.value}</span>
          ),
        )}
      </pre>
    </details>
  )
}
