import { causeWords } from '../../format/causes'
import { short } from '../../format/number'
import { Chip } from '../../ui/chip'

type Props = { counts: Record<string, number>; chosen?: string; choose: (cause: string) => void }

// Why tells for which reasons clients have left, the most frequent first. Each shows its clients.
export function Why({ counts, chosen, choose }: Props) {
  const all = Object.entries(counts).sort(([, a], [, b]) => b - a)
  if (all.length === 0) {
    return null
  }
  return (
    <div className="tools" role="group" aria-label="Disconnect reasons">
      <span className="muted">Disconnect reasons</span>
      {all.map(([cause, n]) => (
        <Chip key={cause} on={cause === chosen} count={short(n)} onClick={() => choose(cause === chosen ? '' : cause)}>
          {causeWords(cause)}
        </Chip>
      ))}
    </div>
  )
}
