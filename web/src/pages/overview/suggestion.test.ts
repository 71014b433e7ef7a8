import { expect, test } from 'vitest'
import { commandFor, tenantCommandFor } from './suggestion'

const listener = (name: string, tls = false, allow_anonymous = false) => ({
  name,
  tls,
  allow_anonymous,
  protocol: 'mqtt' as const,
  clients: {},
})

test('a suggested command has the options that the listener demands', () => {
  expect(commandFor([listener('127.0.0.1:1883', false, true)], 'sub', '-t a')).toBe('unio sub -t a')
  expect(commandFor([listener(':8883', true), listener(':1884')], 'sub', '-t a')).toBe(
    'unio sub -p 1884 -u NAME -P PASSWORD -t a',
  )
  expect(commandFor([listener('[2001:db8::1]:8883', true, true)], 'pub', '-t a')).toBe(
    'unio pub -h 2001:db8::1 -p 8883 --cafile CA_FILE -t a',
  )
  expect(commandFor([listener('/run/mqtt.sock', false, true)], 'pub', '-t a')).toBe(
    'unio pub --unix /run/mqtt.sock -t a',
  )
  expect(commandFor([], 'sub', '-t a')).toBe('unio sub -u NAME -P PASSWORD -t a')
})

test('a command for a tenant has the port and names the tenant', () => {
  const login = { port: 1884, protocol: 'mqtt', tls: false, from: 'user', value: '@' } as const
  expect(tenantCommandFor([{ ...login, port: 8883, tls: true }, login], 'acme', 'sub', '-t a')).toBe(
    'unio sub -p 1884 -u NAME@acme -P PASSWORD -t a',
  )
})
