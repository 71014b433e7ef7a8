import type { Schemas } from '../../api/client'
import type { Keys } from './kinds'

// A Draft is a flow that starts from a message. Topics leaves it in the query cache for the editor.
export type Draft = { topic: string; payload: string; sql: string; columns: Column[] }
type Column = { name: string; from: string; kind: 'tag' | 'text' | 'number' }

export const draftKey = ['flow-draft']

const maxColumns = 30
const quoted = (text: string, mark: string): string => mark + text.replaceAll(mark, mark + mark) + mark

function addColumns(all: Column[], value: unknown, path: string[]): void {
  if (value !== null && typeof value === 'object') {
    Object.entries(Array.isArray(value) ? {} : value).forEach(([key, v]) => addColumns(all, v, [...path, key]))
  } else if (value !== null && all.length < maxColumns) {
    let name = path.join('_').toLowerCase().replace(/\W/g, '_').replace(/^(?![a-z])/, 'value')
    while (name === 'payload' || name === 'time' || all.some((c) => c.name === name)) {
      name += '_' // InfluxDB has a time of its own
    }
    all.push({ name, from: ['payload', ...path.map((key) => quoted(key, '`'))].join('.'), kind: typeof value === 'string' ? 'text' : 'number' })
  }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}

export function draftOf(topic: string, payload: string): Draft {
  const columns: Column[] = [{ name: 'topic', from: 'topic', kind: 'tag' }]
  let verb = 'SELECT'
  if (/^spBv1\.0\/[^/]+\/[ND](DATA|BIRTH)\//.test(topic)) {
    verb = 'FOREACH spb_decode(payload).metrics AS m\nDO'
    columns.push(
      { name: 'name', from: 'm.name', kind: 'tag' },
      { name: 'value', from: 'coalesce(m.double_value, m.float_value, m.long_value, m.int_value)', kind: 'number' },
    )
  } else {
    const value = parsed(payload)
    addColumns(columns, Array.isArray(value) ? payload : value, [])
  }
  const list = columns.map((c) => (c.name === c.from ? c.name : `${c.from} AS \`${c.name}\``)).join(',\n  ')
  const onlyNumbers = verb === 'SELECT' ? '' : `\nINCASE is_num(${columns.at(-1)?.from})`
  return { topic, payload, columns, sql: `${verb} ${list}${onlyNumbers}\nFROM ${quoted(topic, "'")}` }
}

// actionOf returns the keys that write the columns of a draft.
export function actionOf({ columns }: Draft, product?: Schemas['Product']): Keys {
  const value = (c: Column) => '${' + c.name + '}'
  if (product?.type === 'sql') {
    const names = columns.map((c) => quoted(c.name, product.name === 'PostgreSQL' ? '"' : '`'))
    return { statement: `INSERT INTO readings (${names.join(', ')}) VALUES (${columns.map(value).join(', ')})` }
  }
  const pairs = (tags: boolean) => columns.filter((c) => (c.kind === 'tag') === tags)
    .map((c) => `${c.name}=${c.kind === 'text' ? `"${value(c)}"` : value(c)}`).join()
  return product?.format === 'influxdb' ? { body: `readings,${pairs(true)} ${pairs(false)}` } : {}
}
