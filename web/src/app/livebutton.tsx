import { useLiveState, live } from '../api/live'
import { useTenant } from './session'

const states = {
  live: 'Live',
  connecting: 'Connecting',
  paused: 'Paused',
  lost: 'No connection',
} as const

export function LiveButton() {
  const stream = useLiveState()
  // most pages of a tenant's operator poll, and open no stream
  const state = useTenant() && stream === 'connecting' ? 'live' : stream
  return (
    <button
      type="button"
      className={`pill ${state}`}
      aria-pressed={state === 'paused'}
      title="Pause or resume live updates"
      onClick={() => live.pause(state !== 'paused')}
    >
      {states[state]}
    </button>
  )
}
