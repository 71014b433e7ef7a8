import { useMachineNames } from './machines'

type Props = { chosen?: string; choose: (name: string) => void; all: string }

// MachineChoice chooses a machine of a cluster. all is the text for none of them. Without a cluster
// there is nothing to choose, and nothing is shown.
export function MachineChoice({ chosen = '', choose, all }: Props) {
  const names = useMachineNames()
  if (names.length < 2) {
    return null
  }
  return (
    <select className="input choice" aria-label="Node" value={chosen} onChange={(e) => choose(e.target.value)}>
      <option value="">{all}</option>
      {names.map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  )
}
