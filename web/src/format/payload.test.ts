import { expect, test } from 'vitest'
import { forms, fromBase64, hexOf, numbersOf, pretty, preview, textOf } from './payload'

const utf8 = (text: string) => new TextEncoder().encode(text)

test('a payload is shown as what it is', () => {
  expect(forms(utf8('{"t": 21.5}'))[0]).toBe('json')
  expect(forms(utf8('{"t": 21.5'))[0]).toBe('text') // broken JSON
  expect(forms(utf8('21.5'))[0]).toBe('text')
  expect(forms(new Uint8Array([0, 1, 2]))).toEqual(['hex'])
  expect(forms(new Uint8Array([0x89, 0x50, 0x4e, 0x47, 13]))[0]).toBe('image')
  expect(forms(utf8('<svg onload="alert(1)"/>'))[0]).toBe('text')
  expect(forms(new Uint8Array())[0]).toBe('text')
})

test('a text may be cut off within a character', () => {
  expect(textOf(utf8('Łódź').subarray(0, 5))).toBe('Łód')
  expect(textOf(new Uint8Array([0xff, 0xfe, 0xfd, 0xfc, 0xfb]))).toBeUndefined()
})

test('bytes are shown with their places and characters', () => {
  expect(hexOf(utf8('unio\n'))).toMatch(/^000000 {2}75 6e 69 6f 0a +unio\.$/)
  expect(preview(new Uint8Array([1, 2]))).toBe('01 02')
  expect(preview(utf8('{\n  "a": 1\n}'))).toBe('{ "a": 1 }')
  expect(fromBase64('dW5pbw==')).toEqual(utf8('unio'))
})

test('numbers are found for charts', () => {
  expect([...numbersOf('21.5')]).toEqual([['', 21.5]])
  expect([...numbersOf('{"a": {"b": 1}, "on": true, "text": "x"}')]).toEqual([
    ['a.b', 1],
    ['on', 1],
  ])
  expect(numbersOf('on').size).toBe(0)
})

test('pretty keeps the digits of numbers', () => {
  expect(pretty('[12345678901234567]')).toBe('[\n  12345678901234567\n]')
  const text = ' {"a,\\" {": [1, { }, {"b": null}], "c": "\\u00e4"}'
  expect(pretty(text)).toBe(JSON.stringify(JSON.parse(text), null, 2))
})
