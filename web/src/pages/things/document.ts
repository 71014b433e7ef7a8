// A Value is a part of a shadow: an object, or the JSON text of anything else. So numbers keep all
// their digits.
export type Value = string | Members
export type Members = Map<string, Value>

export function textOf(v: Value): string {
  return typeof v === 'string' ? v : `{${[...v].map(([name, m]) => `${JSON.stringify(name)}:${textOf(m)}`).join(',')}}`
}

// parse throws unless the text is a JSON object.
export function parse(text: string): Members {
  JSON.parse(text) // only to check it
  const quoted = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"(\s*:)?|[^\s[\]{},:"]+/g, (token, isName?: string) =>
    isName ? token : JSON.stringify(token),
  )
  const found: unknown = JSON.parse(quoted, (_, v: string | Value[] | Record<string, Value>): Value =>
    typeof v === 'string' ? v : Array.isArray(v) ? `[${v.map(textOf).join(',')}]` : new Map(Object.entries(v)),
  )
  if (!(found instanceof Map)) {
    throw new Error('Expected a JSON object, such as {"on": true}.')
  }
  return found as Members
}

// membersOf returns no members for what is not an object.
export const membersOf = (v?: Value): Members => (v instanceof Map ? v : new Map<string, Value>())

// patchOf returns the merge patch (RFC 7386) that turns one object into another.
export function patchOf(from: Members, to: Members): Members {
  const patch: Members = new Map([...from.keys()].filter((name) => !to.has(name)).map((name) => [name, 'null']))
  for (const [name, now] of to) {
    const before = from.get(name)
    const change = before instanceof Map && now instanceof Map ? patchOf(before, now) : undefined
    if (change ? change.size > 0 : now !== before) {
      patch.set(name, change ?? now)
    }
  }
  return patch
}

export type Comparison = { path: string[]; desired?: string; reported?: string; differs: boolean }

// compare sets desired beside reported, field by field. What differs is what the broker has in the delta.
export function compare(desired?: Value, reported?: Value, delta?: Value, path: string[] = []): Comparison[] {
  const [d, r] = [membersOf(desired), membersOf(reported)]
  const names = [...new Set([...d.keys(), ...r.keys()])].sort()
  if (path.length > 0 && (names.length === 0 || typeof desired === 'string' || typeof reported === 'string')) {
    return [
      {
        path,
        desired: desired && textOf(desired),
        reported: reported && textOf(reported),
        differs: delta !== undefined,
      },
    ]
  }
  return names.flatMap((name) => compare(d.get(name), r.get(name), membersOf(delta).get(name), [...path, name]))
}
