// What a payload is, and how it can be shown. Nothing of it is ever part of the page as markup.

export type Form = 'json' | 'text' | 'image' | 'hex'

export function fromBase64(text: string | undefined): Uint8Array {
  if (!text) {
    return new Uint8Array()
  }
  const raw = atob(text)
  const all = new Uint8Array(raw.length)
  for (let i = 0; i < raw.length; i++) {
    all[i] = raw.charCodeAt(i)
  }
  return all
}

export function toBase64(data: Uint8Array): string {
  let raw = ''
  for (const b of data) {
    raw += String.fromCharCode(b)
  }
  return btoa(raw)
}

const images: readonly (readonly [string, readonly number[]])[] = [
  ['image/png', [0x89, 0x50, 0x4e, 0x47]],
  ['image/jpeg', [0xff, 0xd8, 0xff]],
  ['image/gif', [0x47, 0x49, 0x46, 0x38]],
  ['image/webp', [0x52, 0x49, 0x46, 0x46]],
]

// imageType returns the type of a picture, or '' for anything else. SVG is shown as text, because
// it may contain scripts.
export function imageType(data: Uint8Array): string {
  return images.find(([, start]) => start.every((b, i) => data[i] === b))?.[0] ?? ''
}

// textOf returns the text of a payload, or undefined if it is not UTF-8. The end may be cut off
// within a character.
export function textOf(data: Uint8Array): string | undefined {
  for (let cut = 0; cut < 4 && cut <= data.length; cut++) {
    try {
      const text = new TextDecoder('utf-8', { fatal: true }).decode(data.subarray(0, data.length - cut))
      // control characters, apart from tabs and ends of lines, say that it is no text
      // eslint-disable-next-line no-control-regex
      return /[\x00-\x08\x0e-\x1f]/.test(text) ? undefined : text
    } catch {
      // look at it without the last byte
    }
  }
  return undefined
}

// pretty returns JSON in lines, or undefined for anything else, such as a plain number.
export function pretty(text: string): string | undefined {
  if (!/^\s*[[{]/.test(text)) {
    return undefined
  }
  try {
    JSON.parse(text) // only to check it: parsing rounds large numbers
    let depth = 0
    const line = (by: number): string => `\n${'  '.repeat(Math.min((depth += by), 40))}`
    return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[[{]\s*[\]}]|[[\]{},:\s]/g, (token) => {
      if (token === '{' || token === '[') return token + line(1)
      if (token === '}' || token === ']') return line(-1) + token
      if (token === ',') return token + line(0)
      if (token === ':') return ': '
      return token.startsWith('"') ? JSON.stringify(JSON.parse(token)) : token.replace(/\s/g, '')
    })
  } catch {
    return undefined
  }
}

const perLine = 16

// hexOf returns lines with an offset, the bytes, and the characters that can be shown.
export function hexOf(data: Uint8Array): string {
  const lines: string[] = []
  for (let at = 0; at < data.length; at += perLine) {
    const part = [...data.subarray(at, at + perLine)]
    const hex = part.map((b) => b.toString(16).padStart(2, '0')).join(' ')
    const text = part.map((b) => (b >= 32 && b < 127 ? String.fromCharCode(b) : '.')).join('')
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex.padEnd(3 * perLine)} ${text}`)
  }
  return lines.join('\n')
}

// forms returns how a payload can be shown, the best form first.
export function forms(data: Uint8Array): Form[] {
  if (imageType(data)) {
    return ['image', 'hex']
  }
  const text = textOf(data)
  if (text === undefined) {
    return ['hex']
  }
  return pretty(text) === undefined ? ['text', 'hex'] : ['json', 'text', 'hex']
}

// preview returns the beginning of a payload in one line.
export function preview(data: Uint8Array): string {
  const text = textOf(data.subarray(0, 200))
  if (text !== undefined) {
    return text.replace(/\s+/g, ' ').trim()
  }
  const type = imageType(data)
  return (
    type ||
    hexOf(data.subarray(0, perLine))
      .slice(8, 8 + 3 * perLine)
      .trim()
  )
}

// numbersOf returns the numbers in a payload: the payload itself, or those of a JSON object, by
// their paths.
export function numbersOf(text: string | undefined): Map<string, number> {
  const found = new Map<string, number>()
  const look = (value: unknown, path: string) => {
    if (found.size >= 20) {
      return
    }
    if (typeof value === 'number' && Number.isFinite(value)) {
      found.set(path, value)
    } else if (typeof value === 'boolean') {
      found.set(path, value ? 1 : 0)
    } else if (value !== null && typeof value === 'object') {
      for (const [name, part] of Object.entries(value)) {
        look(part, path === '' ? name : `${path}.${name}`)
      }
    }
  }
  try {
    look(JSON.parse(text ?? ''), '')
  } catch {
    // texts have no numbers
  }
  return found
}
