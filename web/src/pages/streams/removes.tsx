import { useQuery } from '@tanstack/react-query'
import { plural } from '../../format/number'

type Props = { about: readonly unknown[]; preview: () => Promise<{ removes: number }> }

// Removes says how many messages a changed definition would remove. The dialog reports its mistakes.
export function Removes({ about, preview }: Props) {
  const { data } = useQuery({ queryKey: ['removes', ...about], queryFn: preview, gcTime: 0, retry: false })
  return data?.removes ? (
    <p className="warn" role="status">
      Saving removes about {plural(data.removes, 'message')}, and cannot be undone.
    </p>
  ) : (
    <p className="faint">It keeps its messages, except those beyond the new limits.</p>
  )
}
