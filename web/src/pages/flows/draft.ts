import { textOf, toBase64 } from '../../format/payload'

// A Draft is a flow that starts from a message. Topics leaves it in the query cache for the editor.
export type Draft = {
  topic: string
  payload: string // in Base64, if it is binary
  binary: boolean
  sql: string
  columns: Column[]
  omitted: number // how many fields of the payload have no column
}

// A Column is a field of a flow's results. Its name consists only of letters, digits and _.
export type Column = { name: string; from: string; kind: Kind }
export type Kind = 'id' | 'time' | 'tag' | 'text' | 'number' | 'boolean' | 'json' | 'unknown' | 'unmatched'

export const draftKey = ['flow-draft']

// The id of a result is the same on each attempt, so a target can recognise a retry by it.
export const idColumn: Column = { name: 'id', from: 'msgid()', kind: 'id' }
// A reading that has waited for a bridge keeps the time at which its first broker received it.
export const timeColumn: Column = {
  name: 'time',
  from: "unix_ts_to_rfc3339(first_received_at(), 'millisecond')",
  kind: 'time',
}
const common: Column[] = [idColumn, timeColumn, { name: 'topic', from: 'topic', kind: 'tag' }]

const maxFields = 30
// An alias would hide these attributes from later fields, and PostgreSQL has system columns with the other names.
const reserved = ['payload', 'tableoid', 'xmin', 'xmax', 'cmin', 'cmax', 'ctid']

export const quoted = (text: string, mark: string): string => mark + text.replaceAll(mark, mark + mark) + mark

// identifier makes a name that begins with a letter, and is short enough for each database.
export const identifier = (text: string): string =>
  text
    .toLowerCase()
    .replace(/\W/g, '_')
    .replace(/^(?![a-z])/, 'value')
    .slice(0, 30)

// isSparkplug reports whether a topic has the metrics of an edge node or a device.
export const isSparkplug = (topic: string): boolean => /(^|\/)spBv1\.0\/[^/]+\/[ND](DATA|BIRTH)\//.test(topic)

function kindOf(value: unknown): Kind {
  const type = typeof value
  return Array.isArray(value)
    ? 'json'
    : type === 'number' || type === 'boolean'
      ? type
      : type === 'string'
        ? 'text'
        : 'unknown'
}

const isObject = (value: unknown): value is object =>
  value !== null && typeof value === 'object' && !Array.isArray(value)

// fieldsOf returns a column for each field of an object, and for those of the objects in it.
function fieldsOf(object: object, path: string[] = []): Column[] {
  return Object.entries(object).flatMap(([key, value]: [string, unknown]) => {
    const keys = [...path, key]
    const from = ['payload', ...keys.map((k) => quoted(k, '`'))].join('.')
    return isObject(value) ? fieldsOf(value, keys) : [{ name: identifier(keys.join('_')), from, kind: kindOf(value) }]
  })
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}

// columnsOf returns the columns for a payload. text is undefined if the payload is binary.
function columnsOf(text?: string): Column[] {
  if (text === undefined) {
    return [{ name: 'value', from: 'base64_encode(payload)', kind: 'text' }]
  }
  const value = parsed(text)
  const fields = isObject(value) ? fieldsOf(value) : []
  if (fields.length > 0) {
    return fields
  }
  const kind = kindOf(value)
  return [
    kind === 'text' || kind === 'unknown'
      ? { name: 'value', from: 'payload', kind: 'text' }
      : { name: 'value', from: 'json_decode(payload)', kind },
  ]
}

// unmatchedColumn keeps a payload that has none of the fields. Such a message would otherwise leave an empty row.
function unmatchedColumn(fields: Column[]): Column {
  const from = `CASE WHEN is_null(coalesce(${fields.map((c) => c.from).join(', ')})) THEN payload END`
  return { name: 'unmatched_payload', from, kind: 'unmatched' }
}

function withDistinctNames(columns: Column[]): Column[] {
  const taken = new Set(reserved)
  return columns.map((column) => {
    let { name } = column
    while (taken.has(name)) {
      name += '_'
    }
    taken.add(name)
    return { ...column, name }
  })
}

// A metric of Sparkplug has its value in one of these columns.
export const metricValues: Column[] = [
  { name: 'value', from: 'coalesce(m.double_value, m.float_value, m.long_value, m.int_value)', kind: 'number' },
  { name: 'bool_value', from: 'm.boolean_value', kind: 'boolean' },
  { name: 'text_value', from: 'm.string_value', kind: 'text' },
]

const metricColumns: Column[] = [
  {
    name: 'measured',
    from: "CASE WHEN is_num(m.timestamp) THEN unix_ts_to_rfc3339(m.timestamp, 'millisecond') END",
    kind: 'time',
  },
  { name: 'name', from: 'm.name', kind: 'tag' },
  ...metricValues,
]

const listOf = (columns: Column[]) =>
  columns.map((c) => (c.name === c.from ? c.name : `${c.from} AS \`${c.name}\``)).join(',\n  ')

export function draftOf(topic: string, data: Uint8Array): Draft {
  const text = isSparkplug(topic) ? undefined : textOf(data)
  const sample = { topic, payload: text ?? toBase64(data), binary: text === undefined }
  const from = `FROM ${quoted(topic, "'")}`
  if (isSparkplug(topic)) {
    const columns = [...common, ...metricColumns]
    const hasValue = `is_not_null_var(coalesce(${metricValues.map((c) => c.from).join(', ')}))`
    const sql = `FOREACH spb_decode(payload).metrics AS m\nDO ${listOf(columns)}\nINCASE ${hasValue}\n${from}`
    return { ...sample, columns, omitted: 0, sql }
  }
  const fields = columnsOf(text)
  const selected = fields.slice(0, maxFields)
  const selectsParts = selected.some((c) => c.from.startsWith('payload.'))
  const columns = withDistinctNames([...common, ...selected, ...(selectsParts ? [unmatchedColumn(selected)] : [])])
  return {
    ...sample,
    columns,
    omitted: Math.max(fields.length - maxFields, 0),
    sql: `SELECT ${listOf(columns)}\n${from}`,
  }
}

const exampleColumns: Column[] = [
  idColumn,
  timeColumn,
  { name: 'clientid', from: 'clientid', kind: 'tag' },
  { name: 'temp', from: 'payload.temp', kind: 'number' },
]

// example is what a new flow starts from if no message was chosen.
export const example: Draft = {
  topic: 'plant/1',
  payload: '{"temp": 31.5}',
  binary: false,
  columns: exampleColumns,
  omitted: 0,
  sql: `SELECT ${listOf(exampleColumns)}\nFROM "plant/#"\nWHERE temp > 30`,
}
