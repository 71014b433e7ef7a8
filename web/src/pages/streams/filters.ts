// Comparisons of MQTT topic filters. A topic is a filter without wildcards.

const isWildcard = (level: string | undefined) => level === '+' || level === '#'

// [MQTT-4.7.2-1] A filter that begins with a wildcard does not match topics that begin with $.
const excludes = (filter: string, other: string) => isWildcard(filter[0]) && other.startsWith('$')

// covers reports whether outer matches every topic that inner matches.
export function covers(outer: string, inner: string): boolean {
  if (excludes(outer, inner)) {
    return false
  }
  const outerLevels = outer.split('/')
  const innerLevels = inner.split('/')
  for (const [i, level] of outerLevels.entries()) {
    const other = innerLevels[i]
    if (level === '#') {
      return true
    }
    if (other === undefined || other === '#' || (level !== '+' && level !== other)) {
      return false
    }
  }
  return outerLevels.length === innerLevels.length
}

// overlaps reports whether some topic matches both filters.
export function overlaps(a: string, b: string): boolean {
  if (excludes(a, b) || excludes(b, a)) {
    return false
  }
  const aLevels = a.split('/')
  const bLevels = b.split('/')
  for (let i = 0; i < Math.max(aLevels.length, bLevels.length); i++) {
    const x = aLevels[i]
    const y = bLevels[i]
    if (x === '#' || y === '#') {
      return true
    }
    if (x === undefined || y === undefined || (x !== y && x !== '+' && y !== '+')) {
      return false
    }
  }
  return true
}

// branchOf returns the filter of the branch that has a topic: its parent with everything below. A
// filter with wildcards is its own branch.
export function branchOf(filter: string): string {
  if (/[+#]/.test(filter)) {
    return filter
  }
  const parent = filter.lastIndexOf('/')
  return (parent > 0 ? filter.slice(0, parent) : filter) + '/#'
}
