import { api } from '../../api/client'
import { toBase64 } from '../../format/payload'
import type { Came } from '../topics/messages'

// An Entry is a line of a stream's messages. With SQL, it has a result or an error instead of the
// payload, the QoS and the retain flag.
export type Entry = {
  offset: string
  time: string
  topic: string
  payload?: string
  encoding?: 'text' | 'base64'
  qos?: number
  retain?: boolean
  client?: string
  result?: unknown
  error?: string
}

// A Selection says which messages of a stream are wanted. An empty text selects all.
export type Selection = { tenant?: string; filter?: string; client?: string; from?: string; to?: string; sql?: string }

export type Query = Selection & {
  order?: 'oldest' | 'newest'
  per_topic?: number
  limit?: number
  cursor?: string
  format?: 'jsonl' | 'csv'
}

// A TextPage is a response as it came. It has a cursor if more may follow, and may be empty even then.
export type TextPage = { text: string; cursor?: string; cutBefore?: string; cutQoS?: string; aggregated?: Omissions }

// Omissions say what the aggregates of a statement have left out.
export type Omissions = { missed: number; skipped: number; failed: number; failure: string }

const omissionsOf = (headers: Headers): Omissions => ({
  missed: Number(headers.get('Unio-Missed')),
  skipped: Number(headers.get('Unio-Skipped')),
  failed: Number(headers.get('Unio-Failed')),
  failure: decodeURIComponent(headers.get('Unio-Failure') ?? ''),
})

const withoutEmpty = <T extends object>(query: T) =>
  Object.fromEntries(Object.entries(query).filter(([, value]) => value)) as T

const textPageOf = ({ data, response }: { data?: string; response: Response }): TextPage => ({
  text: data ?? '',
  cursor: response.headers.get('Unio-Cursor') ?? undefined,
  cutBefore: response.headers.get('Unio-Cut-Before') ?? undefined,
  cutQoS: response.headers.get('Unio-Cut-Qos') ?? undefined,
  aggregated: response.headers.get('Unio-Aggregated') ? omissionsOf(response.headers) : undefined,
})

export async function fetchMessages(name: string, query: Query, signal?: AbortSignal): Promise<TextPage> {
  const params = { path: { name }, query: withoutEmpty(query) }
  return textPageOf(await api.GET('/api/v1/streams/{name}/messages', { params, parseAs: 'text', signal }))
}

// fetchResults is fetchMessages, but goes on to the last page of a statement with aggregates, since
// the earlier ones are empty.
export async function fetchResults(name: string, query: Query, signal?: AbortSignal): Promise<TextPage> {
  let page = await fetchMessages(name, query, signal)
  while (page.aggregated && page.cursor) {
    page = await fetchMessages(name, { ...query, cursor: page.cursor }, signal)
  }
  return page
}

export async function fetchState(
  name: string,
  query: { at?: string; limit?: number; cursor?: string },
  signal?: AbortSignal,
): Promise<TextPage> {
  const params = { path: { name }, query: withoutEmpty(query) }
  return textPageOf(await api.GET('/api/v1/streams/{name}/state', { params, parseAs: 'text', signal }))
}

const linesOf = (text: string) => text.split('\n').filter(Boolean)

export const entriesOf = (text: string): Entry[] => linesOf(text).map((line) => JSON.parse(line) as Entry)

// Browsers that have JSON.rawJSON give a reviver the text of each number.
const rawJSON = (JSON as { rawJSON?: (text: string) => unknown }).rawJSON

const keepDigits = (_key: string, value: unknown, context?: { source?: string }) =>
  typeof value === 'number' && context?.source && rawJSON ? rawJSON(context.source) : value

// resultsOf is entriesOf for the results of a statement, whose long integers must not be rounded.
export const resultsOf = (text: string): Entry[] => linesOf(text).map((line) => JSON.parse(line, keepDigits) as Entry)

// messageOf returns an entry of a stream in the form of a live message.
export function messageOf(stream: string, e: Entry): Came {
  const payload = e.encoding === 'base64' ? (e.payload ?? '') : toBase64(new TextEncoder().encode(e.payload))
  const padding = payload.endsWith('==') ? 2 : Number(payload.endsWith('='))
  return {
    key: `${stream} ${e.offset}`,
    topic: e.topic,
    time: e.time,
    qos: e.qos ?? 0,
    retain: e.retain,
    client: e.client,
    payload,
    size: (payload.length / 4) * 3 - padding,
    messages: 1,
  }
}

// A Budget bounds what the console reads of one stream without being asked for more.
export type Budget = { pages: number; characters: number; entries?: number }

// readPages follows the cursors of a request until the end, or until the budget is used up.
export async function readPages(
  fetchPage: (cursor: string | undefined) => Promise<TextPage>,
  budget: Budget,
): Promise<{ entries: Entry[]; incomplete: boolean }> {
  let entries: Entry[] = []
  let characters = 0
  let cursor: string | undefined
  for (
    let pages = 0;
    pages < budget.pages && characters < budget.characters && entries.length < (budget.entries ?? Infinity);
    pages++
  ) {
    const page = await fetchPage(cursor)
    entries = entries.concat(entriesOf(page.text))
    characters += page.text.length
    cursor = page.cursor
    if (!cursor) {
      break
    }
  }
  return { entries: entries.slice(0, budget.entries), incomplete: cursor !== undefined }
}

// lastOfEachTopic keeps the newest message of each topic. Of two with the same time it keeps the first.
export function lastOfEachTopic(messages: readonly Came[]): Came[] {
  const last = new Map<string, Came>()
  for (const m of messages) {
    const known = last.get(m.topic)
    if (!known || Date.parse(m.time) > Date.parse(known.time)) {
      last.set(m.topic, m)
    }
  }
  return [...last.values()]
}
