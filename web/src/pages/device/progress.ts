import type { Schemas } from '../../api/client'

type Event = Schemas['TimelineEvent']

export type Progress = { title: string; detail?: string; trouble?: boolean }

const reasonOf = (e: Event): string => e.reason ?? e.cause ?? ''

// progressOf says how far a new device has come. The events begin with the newest one.
export function progressOf(name: string, events: readonly Event[]): Progress {
  const own = events.find((e) => e.user === name && !e.tenant)
  if (own?.event === 'refused') {
    return { title: `${name} was refused`, detail: `The reason: ${reasonOf(own)}.`, trouble: true }
  }
  if (own?.event === 'denied') {
    return {
      title: `${name} has logged in, but may not use a topic`,
      detail: `It was denied ${own.topic ?? ''}. Its own topics begin with ${name}/.`,
      trouble: true,
    }
  }
  if (own) {
    return { title: `${name} has logged in. Waiting for a message to ${name}/#` }
  }
  // A device with a mistyped name, or one that fails in the TLS handshake, looks like any stranger.
  const stranger = events.find((e) => e.event === 'refused')
  const login = stranger?.user ? ` with the username ${stranger.user}` : ''
  return {
    title: `Waiting for ${name} to connect`,
    detail: stranger && `Meanwhile, a client at ${stranger.address ?? ''}${login} was refused: ${reasonOf(stranger)}.`,
  }
}
