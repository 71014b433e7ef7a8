import './marks.css'

type StateProps = { kind: 'on' | 'off' | 'waits' | 'bad'; children: React.ReactNode; title?: string }

// State shows a state by shape and colour: filled is connected, a ring is away, half is away with
// messages that wait.
export function State({ kind, children, title }: StateProps) {
  return (
    <span className={`state ${kind}`} title={title}>
      {children}
    </span>
  )
}
