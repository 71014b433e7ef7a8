import { useMutation } from '@tanstack/react-query'
import { api, body } from '../../api/client'

// usePaste has the broker check lines for unio.conf, below some others. The result is void once the lines change.
export function usePaste(lines: string[], above: string[] = []) {
  const text = [...above, ...lines].join('\n')
  const check = useMutation({
    mutationFn: (sent: string) => body(api.POST('/api/v1/config/validate', { body: { text: sent } })),
  })
  const mistakes =
    check.variables === text ? check.data?.mistakes.filter((m) => (m.line ?? 0) > above.length) : undefined
  return {
    mistakes,
    modal: { action: 'Show lines', busy: check.isPending, error: check.error, onSubmit: () => check.mutate(text) },
  }
}
