import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState, type ReactNode } from 'react'
import { api } from '../../api/client'
import { useMay, useTenant } from '../../app/session'
import { plural } from '../../format/number'
import { Field } from '../../ui/field'
import { Check } from '../../ui/check'
import { type Action } from '../../ui/actions'
import { Confirm } from '../../ui/confirm'
import { say } from '../../ui/toast'
import type { Client } from './columns'
import { forget } from './forget'

type Kind = 'disconnect' | 'ban' | 'clear' | 'remove' | 'forget'

const minutes = ['10', '60', '1440', ''] as const

async function act(kind: Kind, c: Client, banFor: string, address: boolean) {
  const params = { query: { id: c.id, mount_point: c.mount_point } }
  switch (kind) {
    case 'disconnect':
      return api.POST('/api/v1/client/disconnect', { params })
    case 'clear':
      return api.DELETE('/api/v1/client/queue', { params })
    case 'remove':
      return api.DELETE('/api/v1/client', { params })
    case 'forget':
      return forget({ ids: [c.id], tenant: c.tenant, mount_point: c.mount_point })
    case 'ban': {
      const until = banFor ? new Date(Date.now() + Number(banFor) * 60_000).toISOString() : undefined
      const host = address ? c.address?.replace(/:\d+$/, '').replace(/^\[|\]$/g, '') : undefined
      return api.POST('/api/v1/bans', {
        body: host ? { address: host, until } : { client: c.tenant ? `${c.id}@${c.tenant}` : c.id, until },
      })
    }
  }
}

const titles: Record<Kind, string> = {
  disconnect: 'Disconnect',
  ban: 'Ban',
  clear: 'Clear the queue of',
  remove: 'Delete the session of',
  forget: 'Forget',
}

const done: Record<Kind, string> = {
  disconnect: 'was disconnected',
  ban: 'was banned',
  clear: 'now has an empty queue',
  remove: 'no longer has a session',
  forget: 'was forgotten',
}

// useClientActs returns what an operator can do with one client, and the dialog that asks first.
// onRemoved is called when a client has left the list.
export function useClientActs(onRemoved?: () => void): {
  actions: (c: Client) => readonly Action[]
  dialog: ReactNode
} {
  const may = useMay('clients:act')
  const own = useTenant()
  const client = useQueryClient()
  const [asked, setAsked] = useState<{ kind: Kind; of: Client }>()
  const [banFor, setBanFor] = useState<string>('60')
  const [address, setAddress] = useState(false)
  const run = useMutation({
    mutationFn: ({ kind, of }: { kind: Kind; of: Client }) => act(kind, of, banFor, address),
    onSuccess: (_, { kind, of }) => {
      setAsked(undefined)
      say(`${of.id} ${done[kind]}.`)
      void client.invalidateQueries({ queryKey: ['clients'] })
      void client.invalidateQueries({ queryKey: ['client', of.id] })
      if (kind === 'forget' || kind === 'remove') {
        onRemoved?.()
      }
    },
  })
  const ask = (kind: Kind, of: Client) => () => {
    run.reset()
    setAsked({ kind, of })
  }
  const ban = (c: Client): readonly Action[] =>
    own ? [] : [{ label: 'Ban', key: 'b', disabled: !may, act: ask('ban', c) }]
  const actions = (c: Client): readonly Action[] =>
    c.gone
      ? [...ban(c), { label: 'Forget', key: 'Delete', disabled: !may, act: ask('forget', c) }]
      : [
          { label: 'Disconnect', key: 'x', disabled: !may || c.state !== 'connected', act: ask('disconnect', c) },
          ...ban(c),
          { label: 'Clear queue', key: 'c', disabled: !may || c.queued === 0, act: ask('clear', c) },
          { label: 'Delete session', key: 'Delete', bad: true, disabled: !may, act: ask('remove', c) },
        ]
  if (!asked) {
    return { actions, dialog: null }
  }
  const { kind, of } = asked
  const waits = of.queued > 0 ? ` and ${plural(of.queued, 'queued message')}` : ''
  const text: Record<Kind, ReactNode> = {
    disconnect: (
      <p>
        The client is disconnected with reason code 0x98 (administrative action).{' '}
        {of.stored ? (
          <>
            Its session{waits} stay{waits ? '' : 's'}; it
          </>
        ) : (
          'It'
        )}{' '}
        can reconnect immediately. To keep it out, {own ? 'delete its user' : 'ban it'}.
      </p>
    ),
    ban: (
      <div className="form">
        <p className="wide">The client is disconnected and refused until the ban expires.</p>
        <Field label="Duration">
          <select value={banFor} onChange={(e) => setBanFor(e.target.value)}>
            {minutes.map((m) => (
              <option key={m} value={m}>
                {{ 10: '10 minutes', 60: '1 hour', 1440: '1 day', '': 'Until lifted' }[m]}
              </option>
            ))}
          </select>
        </Field>
        {of.address && <Check label="Ban its IP address instead" checked={address} onChange={setAddress} />}
      </div>
    ),
    clear: <p>{plural(of.queued, 'queued message')} will be discarded. In-flight messages are kept.</p>,
    forget: <p>It leaves the list and no longer counts as offline, until it connects again. Its messages stay.</p>,
    remove: (
      <p>
        Its subscriptions{waits} are deleted.{' '}
        {of.state === 'connected' && 'The client is disconnected and can reconnect with a new session.'}
      </p>
    ),
  }
  return {
    actions,
    dialog: (
      <Confirm
        title={`${titles[kind]} ${of.id}?`}
        action={titles[kind].split(' ')[0] ?? ''}
        busy={run.isPending}
        error={run.error}
        onClose={() => setAsked(undefined)}
        onConfirm={() => run.mutate(asked)}
      >
        {text[kind]}
      </Confirm>
    ),
  }
}
