const keywords = 'SELECT VALUE FROM WHERE AS AND OR NOT IN CASE WHEN THEN ELSE END FOREACH DO INCASE SET'.split(' ')
const databaseKeywords = 'INSERT INTO VALUES ON CONFLICT NOTHING DUPLICATE KEY UPDATE CREATE TABLE PRIMARY'.split(' ')
const attributes = 'id clientid username payload topic qos flags pub_props timestamp first_received_at event'.split(' ')
const coloured = new Set([...keywords, ...databaseKeywords])

// tokens cuts a statement into pieces, each with the class that colours it.
export function tokens(sql: string): { text: string; kind: string; from: number; to: number }[] {
  return [...sql.matchAll(/(--.*)|('[^']*'?|"[^"]*"?|\d[\d.]*)|(\w+(?=\())|\.?\w+|[^]/gu)].map(
    ({ 0: text, 1: comment, 2: literal, 3: call, index }) => ({
      text,
      from: index,
      to: index + text.length,
      kind: comment ? 'faint' : literal ? 'literal' : coloured.has(text.toUpperCase()) ? 'keyword' : call ? 'call' : '',
    }),
  )
}

// wordsOf returns the keywords, and the fields of a message.
export const wordsOf = (profile: string | undefined) =>
  [...keywords, ...(profile === 'aws' ? [] : attributes)].map((label) => ({ label }))
