import createClient from 'openapi-fetch'
import type { components, paths } from './schema'

export type Schemas = components['schemas']

// A Problem says what the broker answered instead of data, in the form of RFC 9457.
export class Problem extends Error {
  constructor(
    readonly status: number, // 0: the broker did not answer
    readonly code: string,
    detail: string,
    readonly field = '',
    readonly summary = '', // one sentence, if the detail is the error of another server
  ) {
    super(detail)
    this.name = 'Problem'
  }

  // static so that a caller can test a value of any type
  static is(e: unknown, code: string): boolean {
    return e instanceof Problem && e.code === code
  }
}

async function problemOf(answer: Response): Promise<Problem> {
  const text = await answer.text()
  try {
    const p = JSON.parse(text) as Partial<Schemas['Problem']>
    if (p.detail || p.title) {
      return new Problem(answer.status, p.code ?? '', p.detail ?? p.title ?? '', p.field, p.summary)
    }
  } catch {
    // a proxy in front of the broker has answered
  }
  return new Problem(
    answer.status,
    'no_json',
    `The response has status ${answer.status} and is not from the broker. Is there a proxy in between?`,
  )
}

// lost is called when the broker does not know the session any more.
let lost: () => void = () => undefined

export function onSessionLost(f: () => void) {
  lost = f
}

// warned is called with the broker's warning about what a request has made.
let warned: (text: string) => void = () => undefined

export function onWarning(f: (text: string) => void) {
  warned = f
}

// All addresses are relative to the page, so that the console works below any path.
export const api = createClient<paths>({
  baseUrl: '.',
  fetch: async (request) => {
    let answer: Response
    try {
      answer = await fetch(request)
    } catch (e) {
      if (e instanceof DOMException && e.name === 'AbortError') {
        throw e
      }
      throw new Problem(0, 'unreachable', 'The broker is not responding.')
    }
    const warning = answer.headers.get('Unio-Warning')
    if (warning) {
      warned(warning)
    }
    if (answer.ok) {
      return answer
    }
    const p = await problemOf(answer)
    if (p.status === 401 && p.code !== 'login_failed') {
      lost()
    }
    throw p
  },
})

// body returns the body of an answer. A request without one is not asked for its body.
export async function body<T>(answer: Promise<{ data?: T }>): Promise<T> {
  const { data } = await answer
  if (data === undefined) {
    throw new Problem(200, 'empty', 'The broker sent an empty response.')
  }
  return data
}

// told returns a text for any error.
export function told(e: unknown): string {
  return e instanceof Error ? e.message : String(e)
}
