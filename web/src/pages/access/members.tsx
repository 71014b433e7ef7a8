import { useState } from 'react'

type Props = {
  what: string // of the members, such as "role"
  have: readonly string[]
  others: readonly string[] // that can be added
  may: boolean
  add: (name: string) => void
  remove: (name: string) => void
}

// Members are names that can be added and removed, such as the roles of a client.
export function Members({ what, have, others, may, add, remove }: Props) {
  const [adding, setAdding] = useState(false)
  const left = others.filter((o) => !have.includes(o))
  return (
    <div className="chips">
      {have.map((name) =>
        may ? (
          <button key={name} type="button" title={`Remove the ${what} ${name}`} onClick={() => remove(name)}>
            {name} ×
          </button>
        ) : (
          <span key={name}>{name}</span>
        ),
      )}
      {may &&
        left.length > 0 &&
        (adding ? (
          <select
            autoFocus
            aria-label={`Add a ${what}`}
            defaultValue=""
            onBlur={() => setAdding(false)}
            onChange={(e) => {
              add(e.target.value)
              setAdding(false)
            }}
          >
            <option value="" disabled>
              Choose
            </option>
            {left.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        ) : (
          <button type="button" aria-label={`Add a ${what}`} onClick={() => setAdding(true)}>
            +
          </button>
        ))}
    </div>
  )
}
