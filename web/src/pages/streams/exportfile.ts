import type { TextPage } from './entries'

export type Format = 'jsonl' | 'csv'

const mediaTypes = { jsonl: 'application/x-ndjson', csv: 'text/csv' }

// exportFile joins all pages of a request. After each page it reports the size so far, in bytes.
export async function exportFile(
  fetchPage: (cursor: string | undefined) => Promise<TextPage>,
  format: Format,
  progress: (size: number) => void,
): Promise<Blob> {
  const parts: Blob[] = [] // The browser may move these to disk, which it cannot do with texts.
  let size = 0
  let cursor: string | undefined
  do {
    const page = await fetchPage(cursor)
    const part = new Blob([page.text])
    parts.push(part)
    size += part.size
    progress(size)
    cursor = page.cursor
  } while (cursor)
  return new Blob(parts, { type: mediaTypes[format] })
}
