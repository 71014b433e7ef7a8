import type { Key, Keys } from './kinds'

// A mode says what the actions of a flow get. All but the first keep a state for each key.
export const modes = {
  each: 'Each result',
  changes: 'Only changes',
  throttle: 'At most one result in an interval',
  window: 'Count, minimum, maximum and average of each window',
  silence: 'A notice when a key falls silent, and when it is back',
}
export type Mode = keyof typeof modes

export const modeOf = (keys: Keys): Mode =>
  (['silence', 'window', 'throttle', 'changes'] as const).find((mode) => keys[mode]) ?? 'each'

const deadband: Key = { key: 'deadband', label: 'Deadband', example: 0.5 }
const forget: Key = { key: 'forget', label: 'Forget a key after', example: '30d' }
const ofEachMode: Key[] = [
  { key: 'key', label: 'Key', example: 'topic' },
  { key: 'max_keys', label: 'Maximum keys', example: 100000 },
]

export function formOf(mode: Mode, keys: Keys): Key[] {
  const period = (label: string, example: string): Key => ({ key: mode, label, example, required: true })
  const own = {
    each: [],
    changes: [deadband],
    throttle: [period('Interval', '10s'), ...(keys.changes ? [deadband] : [])],
    window: [period('Window', '1m')],
    silence: [period('Silent after', '15m'), forget],
  }[mode]
  return mode === 'each' ? [] : [...own, ...ofEachMode]
}

// withMode returns the keys of a flow without those of other modes.
export function withMode(keys: Keys, mode: Mode): Keys {
  const removed = [
    'changes',
    'deadband',
    'throttle',
    'window',
    'silence',
    'forget',
    ...(mode === 'each' ? ['key', 'max_keys'] : []),
  ]
  return {
    ...keys,
    ...Object.fromEntries(removed.map((key) => [key, undefined])),
    changes: mode === 'changes' || undefined,
  }
}
