export type ManualHit = { title: string; page: string; address: string }

// searchManual returns the best results of the manual's own search. A broker without a manual has
// no results, and neither has a text that the search refuses.
export async function searchManual(text: string, limit: number, signal: AbortSignal): Promise<ManualHit[]> {
  const query = new URLSearchParams({ q: text }).toString()
  try {
    const response = await fetch('./manual/search.json?' + query, { signal })
    const { items } = (await response.json()) as { items?: ManualHit[] | null }
    return (items ?? []).slice(0, limit).map((hit) => ({ ...hit, address: './manual/' + hit.address }))
  } catch {
    return []
  }
}
