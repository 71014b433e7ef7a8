import { useLiveState, live } from '../api/live'

const states = {
  live: 'Live', connecting: 'Connecting', paused: 'Paused', lost: 'No connection',
} as const

export function LiveButton() {
  const state = useLiveState()
  return (
    <button
      type="button" className={`pill ${state}`} aria-pressed={state === 'paused'}
      title="Pause or resume live updates" onClick={() => live.pause(state !== 'paused')}
    >
      {states[state]}
    </button>
  )
}
