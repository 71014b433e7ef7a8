import { expect, test } from 'vitest'
import type { Schemas } from '../../api/client'
import { draftOf, example } from './draft'
import { actionOf, createTableOf, tableOf } from './targets'

const postgres: Schemas['Product'] = { name: 'PostgreSQL', type: 'sql', connector: [], action: [] }

function statements(sql: string, draft = example) {
  const table = tableOf(sql, draft)
  return { create: table && createTableOf(table, postgres), insert: actionOf(table, postgres).statement }
}

test('names from topics and payloads become quoted identifiers', () => {
  const payload = JSON.stringify({ 'a"); DROP TABLE x; --': true, id: 7, xmin: [1], '${b}`': { c: null } })
  const draft = draftOf('it\'s/"; DROP', new TextEncoder().encode(payload))
  expect(statements(draft.sql, draft).create).toBe(`CREATE TABLE "it_s_drop" (
  "id" text PRIMARY KEY,
  "time" timestamptz,
  "topic" text,
  "a____drop_table_x____" boolean,
  "id_" numeric,
  "xmin_" jsonb,
  "value__b___c" text,
  "unmatched_payload" text
)`)
})

test('an edited statement still gets the id and the time of the message', () => {
  expect(statements('SELECT payload.serial AS id, round(f(a, b)) AS temp -- , c\nFROM "a/#", "b" WHERE 1').insert).toBe(
    'INSERT INTO "a" ("message_id", "time", "id", "temp")\n' +
      'VALUES (${msgid()}, ${unix_ts_to_rfc3339(first_received_at(), \'millisecond\')}, ${id}, ${temp})\nON CONFLICT ("message_id") DO NOTHING',
  )
  expect(statements('SELECT * FROM "a"').insert).toBeUndefined()
})

test('MySQL ignores a duplicate only if it has the same id', () => {
  const { statement } = actionOf(tableOf(example.sql, example), { ...postgres, name: 'MySQL' })
  expect(statement).toContain('ON DUPLICATE KEY UPDATE `id` = IF(`id` = VALUES(`id`), `id`, NULL)')
})
