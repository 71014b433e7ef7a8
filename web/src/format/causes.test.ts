import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { causeWords } from './causes'

test('each reason of the manual has its words', () => {
  const manual = readFileSync('../docs/reasons.md', 'utf8')
  const names = [...manual.matchAll(/^### disconnected: (\w+)$/gm)].map(([, name = '']) => name)
  expect(names.length).toBeGreaterThan(10)
  expect(names.filter((name) => causeWords(name) === name.replaceAll('_', ' ') && name !== 'protocol_error')).toEqual(
    [],
  )
})
