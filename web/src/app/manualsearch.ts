export type ManualHit = { title: string; page: string; address: string }

// searchManual returns the best results of the manual's own search. It uses XMLHttpRequest, which
// unlike DOMParser may parse HTML under Trusted Types. A broker without a manual has no results.
export function searchManual(text: string, limit: number, signal: AbortSignal): Promise<ManualHit[]> {
  return new Promise((resolve) => {
    const request = new XMLHttpRequest()
    request.open('GET', './manual/search?' + new URLSearchParams({ q: text }).toString())
    request.responseType = 'document'
    request.onloadend = () => {
      const results = [...(request.responseXML?.querySelectorAll('article') ?? [])]
      resolve(results.slice(0, limit).flatMap(hitOf))
    }
    signal.addEventListener('abort', () => request.abort())
    request.send()
  })
}

function hitOf(result: Element): ManualHit[] {
  const link = result.querySelector('a')
  return link
    ? [{ title: link.textContent, page: result.querySelector('small')?.textContent ?? '', address: link.href }]
    : []
}
