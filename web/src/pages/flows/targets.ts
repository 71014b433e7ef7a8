// What the console writes for an action: its keys, and the table that a database needs for them.
import type { Schemas } from '../../api/client'
import {
  identifier,
  idColumn,
  isSparkplug,
  metricValues,
  quoted,
  timeColumn,
  type Column,
  type Draft,
  type Kind,
} from './draft'
import type { Keys } from './kinds'

type Product = Schemas['Product']

// newAction has the keys that each new action starts with. Without store_qos0, a restart would lose
// the queued messages of devices that publish at QoS 0, as all Sparkplug nodes do.
export const newAction: Keys = { store_qos0: true }

// A Table describes the results of a statement. The from of a column is its expression in a template.
export type Table = { name: string; columns: Column[]; ofMetrics: boolean }

const pieces = /--.*|\/\*[^]*?\*\/|'[^']*'|"[^"]*"|`[^`]*`|[\w$]+|\S/g

// outline returns the names of the fields that a statement selects, and the first filter of FROM.
function outline(sql: string): { names: string[]; filter: string } {
  const all = (sql.match(pieces) ?? []).filter((p) => !/^(--|\/\*)/.test(p))
  const fields: string[][] = []
  let [depth, selecting] = [0, false]
  for (const [i, piece] of all.entries()) {
    const keyword = depth === 0 && all[i - 1] !== '.' ? piece.toUpperCase() : ''
    depth += Number('([{'.includes(piece)) - Number(')]}'.includes(piece))
    if (keyword === 'FROM') {
      return {
        names: fields.flatMap(nameOf),
        filter:
          all
            .slice(i + 1)
            .join('')
            .split(/,|(?<=['"])WHERE/i)[0] ?? '',
      }
    } else if (keyword === 'SELECT' || keyword === 'DO' || (keyword === ',' && selecting)) {
      selecting = true
      fields.push([])
    } else if (keyword === 'INCASE') {
      selecting = false
    } else if (selecting) {
      fields.at(-1)?.push(piece)
    }
  }
  return { names: fields.flatMap(nameOf), filter: '' }
}

// nameOf returns the name of a field, or nothing if the name is nested or not plain.
function nameOf(field: string[]): string[] {
  const name = field.at(-1)?.replace(/^[`"]|[`"]$/g, '') ?? ''
  return (field.length === 1 || field.at(-2)?.toUpperCase() === 'AS') && /^\w+$/.test(name) ? [name] : []
}

// tableOf follows the statement as it is now, and takes the kinds of the columns from the draft. If
// the statement selects no id or no time, the table gets those of the message.
export function tableOf(sql: string, draft: Draft): Table | undefined {
  const { names, filter } = outline(sql)
  if (names.length === 0) {
    return undefined
  }
  const selected = [...new Set(names)].map((name): Column => {
    const drafted = draft.columns.find((c) => c.name === name)
    // A field that is only called id or time may be a device's own, which is not unique or no date.
    const edited =
      (drafted?.kind === 'id' || drafted?.kind === 'time') && !sql.includes(`${drafted.from} AS \`${name}\``)
    return { name, from: name, kind: drafted && !edited ? drafted.kind : 'unknown' }
  })
  const added = [idColumn, timeColumn]
    .filter((wanted) => !selected.some((c) => c.name === wanted.name && c.kind === wanted.kind))
    .map((c) => (names.includes(c.name) ? { ...c, name: 'message_' + c.name } : c))
  const ofMetrics = isSparkplug(draft.topic) && metricValues.every((c) => names.includes(c.name))
  const words = filter.match(/[A-Za-z0-9]+/g)?.join('_') ?? 'readings'
  return { name: ofMetrics ? 'sparkplug_metrics' : identifier(words), columns: [...added, ...selected], ofMetrics }
}

// The onRetry clause of a Dialect ignores a repeated id. A row that violates any other constraint must fail.
type Dialect = {
  mark: string
  types: Record<Kind, string>
  time: (placeholder: string) => string
  onRetry: (id: string) => string
}

const postgres: Dialect = {
  mark: '"',
  types: {
    id: 'text PRIMARY KEY',
    time: 'timestamptz',
    tag: 'text',
    text: 'text',
    number: 'numeric',
    boolean: 'boolean',
    json: 'jsonb',
    unknown: 'text',
    unmatched: 'text',
  },
  time: (placeholder) => placeholder,
  onRetry: (id) => `ON CONFLICT (${id}) DO NOTHING`,
}

const mysql: Dialect = {
  mark: '`',
  types: {
    id: 'VARBINARY(64) PRIMARY KEY',
    time: 'DATETIME(3)',
    tag: 'TEXT',
    text: 'LONGTEXT',
    number: 'DOUBLE',
    boolean: 'BOOLEAN',
    json: 'JSON',
    unknown: 'LONGTEXT',
    unmatched: 'LONGTEXT',
  },
  time: (placeholder) => `REPLACE(${placeholder}, 'Z', '')`, // DATETIME has no time zone, so it holds UTC
  // MySQL runs this clause for a duplicate in any unique key. If the id is another one, the NULL makes the statement fail.
  onRetry: (id) => `ON DUPLICATE KEY UPDATE ${id} = IF(${id} = VALUES(${id}), ${id}, NULL)`,
}

const dialectOf = (product: Product) => (product.name === 'PostgreSQL' ? postgres : mysql)
const placeholder = (expression: string) => '${' + expression + '}'

export function createTableOf(table: Table, product: Product): string {
  const { mark, types } = dialectOf(product)
  const columns = table.columns.map((c) => `  ${quoted(c.name, mark)} ${types[c.kind]}`)
  return `CREATE TABLE ${quoted(table.name, mark)} (\n${columns.join(',\n')}\n)`
}

function insertOf(table: Table, { mark, time, onRetry }: Dialect): string {
  const names = table.columns.map((c) => quoted(c.name, mark))
  const values = table.columns.map((c) => (c.kind === 'time' ? time(placeholder(c.from)) : placeholder(c.from)))
  const id = quoted(table.columns.find((c) => c.kind === 'id')?.name ?? 'id', mark)
  return `INSERT INTO ${quoted(table.name, mark)} (${names.join(', ')})\nVALUES (${values.join(', ')})\n${onRetry(id)}`
}

// lineOf writes InfluxDB's line protocol. It has no id and no time, because the connector gives each
// point a timestamp that is the same on a retry.
function lineOf({ columns, ofMetrics }: Table): string {
  const tags = columns.filter((c) => c.kind === 'tag').map((c) => `,${c.name}=${placeholder(c.from)}`)
  const fields = columns
    .filter((c) => !['tag', 'id', 'time', 'unmatched'].includes(c.kind))
    .map(({ name, from, kind }) => {
      const value = placeholder(kind === 'unknown' ? `json_encode(get_or_default(\`${from}\`, ''))` : from)
      return kind === 'text' || kind === 'json' ? `${name}="${value}"` : `${name}=${value}`
    })
  // A field of InfluxDB has one type, so a metric goes to the field for its type.
  const metric =
    placeholder(
      "CASE WHEN is_bool(bool_value) THEN 'bool_value' WHEN is_str(text_value) THEN 'text_value' ELSE 'value' END",
    ) +
    '=' +
    placeholder('json_encode(coalesce(`value`, bool_value, text_value))')
  return `readings${tags.join('')} ${ofMetrics ? metric : fields.join()}`
}

// actionOf returns the keys that write the results to a product.
export function actionOf(table: Table | undefined, product?: Product): Keys {
  if (product?.type === 's3') {
    return { key: placeholder(idColumn.from) }
  }
  if (table && product?.type === 'sql') {
    return { statement: insertOf(table, dialectOf(product)) }
  }
  return table && product?.format === 'influxdb' ? { body: lineOf(table) } : {}
}
