import { expect, test } from 'vitest'
import { compare, parse, patchOf, textOf } from './document'

test('a document keeps its digits, escapes and names', () => {
  const text = String.raw`{"id":18446744073709551615,"__proto__":{"a\":":"b\\"},"list":[1.0,{"x":"y:"},[]],"e":-1e+3}`
  expect(textOf(parse(text))).toBe(text)
  expect(textOf(parse('{ "a" : [ true , "" ] }'))).toBe('{"a":[true,""]}')
})

test.each(['', '[]', '1', 'null', '{"a":b}', '{"a":1'])('%j is no document', (text) => {
  expect(() => parse(text)).toThrow()
})

test('a patch has only the changes, and null for what is removed', () => {
  const from = parse('{"same":{"a":1},"gone":1,"deep":{"a":1,"b":2},"list":[1],"flat":1}')
  const to = parse('{"same":{"a":1},"deep":{"a":1},"list":[1,2],"flat":{"a":1},"new":""}')
  expect(textOf(patchOf(from, to))).toBe('{"gone":null,"deep":{"b":null},"list":[1,2],"flat":{"a":1},"new":""}')
  expect(patchOf(from, from).size).toBe(0)
})

test('fields are compared by path, and differ if they are in the delta', () => {
  expect(
    compare(
      parse('{"led":{"r":1,"g":2},"mode":{"a":1},"n":1.0}'),
      parse('{"led":{"r":1},"mode":"off","n":1,"up":{}}'),
      parse('{"led":{"g":2},"mode":{"a":1}}'),
    ),
  ).toEqual([
    { path: ['led', 'g'], desired: '2', differs: true },
    { path: ['led', 'r'], desired: '1', reported: '1', differs: false },
    { path: ['mode'], desired: '{"a":1}', reported: '"off"', differs: true },
    { path: ['n'], desired: '1.0', reported: '1', differs: false },
    { path: ['up'], reported: '{}', differs: false },
  ])
  expect(compare()).toEqual([])
})
