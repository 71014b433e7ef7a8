import { Autocomplete } from '@base-ui/react/autocomplete'
import { Dialog } from '@base-ui/react/dialog'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useNavigate, type NavigateOptions } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body } from '../api/client'
import { searchManual } from './manualsearch'
import { isFor, pages } from './pages'
import { useMe } from './session'
import { findTasks } from './tasks'
import { setTheme } from './theme'
import './palette.css'

// Palette finds pages, tasks, clients, topics and sections of the manual from anywhere.

type Item = { id: string; label: string; note: string; go?: NavigateOptions; act?: () => void }

const most = 8 // clients, and topics
const mostOfManual = 5
const shortestForManual = 3 // characters

async function find(text: string): Promise<Item[]> {
  if (text === '') {
    return []
  }
  const [clients, refused, topics] = await Promise.all([
    body(api.GET('/api/v1/clients', { params: { query: { q: text, include: 'all', limit: most } } })),
    body(api.GET('/api/v1/last-seen', { params: { query: { q: text, event: 'refused', limit: most } } })),
    body(api.GET('/api/v1/topics/find', { params: { query: { text, limit: most } } })),
  ])
  return [
    ...clients.items.map((c) => ({
      id: `client ${c.mount_point ?? ''} ${c.id}`,
      label: c.id,
      note: ['client', c.tenant, c.state].filter(Boolean).join(', '),
      go: { to: '/clients/client', search: { id: c.id, mount: c.mount_point } },
    })),
    ...refused.items.map((e, i) => ({
      id: `refused ${i}`,
      label: e.client || (e.user ?? e.address ?? ''),
      note: `client, ${e.event}`,
      go: { to: '/clients', search: { q: e.client || text } },
    })),
    ...topics.items.map((t) => ({
      id: 'topic ' + t.topic,
      label: t.topic,
      note: 'topic',
      go: { to: '/topics', search: { topic: t.topic } },
    })),
  ]
}

async function findInManual(text: string, signal: AbortSignal): Promise<Item[]> {
  const hits = text.trim().length < shortestForManual ? [] : await searchManual(text, mostOfManual, signal)
  return hits.map((hit) => ({
    id: 'manual ' + hit.address,
    label: hit.page && hit.page !== hit.title ? `${hit.page}: ${hit.title}` : hit.title,
    note: 'manual',
    act: () => void window.open(hit.address, '_blank', 'noreferrer'),
  }))
}

export function Palette({ close }: { close: () => void }) {
  const me = useMe()
  const navigate = useNavigate()
  const [text, setText] = useState('')
  const found = useQuery({
    queryKey: ['palette', text],
    queryFn: () => find(text),
    placeholderData: keepPreviousData,
  })
  const inManual = useQuery({
    queryKey: ['palette', 'manual', text],
    queryFn: ({ signal }) => findInManual(text, signal),
    placeholderData: keepPreviousData,
  })
  const tasks: Item[] = findTasks(me, text).map(({ name, to, search }) => ({
    id: 'task ' + name,
    label: name,
    note: 'task',
    go: { to, search },
  }))
  const fixed: Item[] = [
    ...pages
      .filter((p) => isFor(me, p))
      .map((p) => ({ id: 'page ' + p.name, label: p.name, note: 'page', go: { to: p.to } })),
    ...(['light', 'dark'] as const).map((t) => ({
      id: t,
      label: `Use ${t} theme`,
      note: 'action',
      act: () => setTheme(t),
    })),
  ]
  const low = text.toLowerCase()
  // The results after those of the broker wait for them, so that none moves away below the Enter key.
  const later = found.isPlaceholderData || found.isPending ? [] : [...tasks, ...(inManual.data ?? [])]
  const items = [...fixed.filter((i) => i.label.toLowerCase().includes(low)), ...(found.data ?? []), ...later]
  const choose = (item: Item) => {
    close()
    item.act?.()
    if (item.go) {
      void navigate(item.go)
    }
  }
  return (
    <Dialog.Root open onOpenChange={(open) => !open && close()}>
      <Dialog.Portal>
        <Dialog.Backdrop className="backdrop" />
        <Dialog.Popup className="dialog palette" aria-label="Search">
          <Autocomplete.Root
            open
            inline
            items={items}
            filter={null}
            autoHighlight="always"
            keepHighlight
            itemToStringValue={(item: Item) => item.label}
            value={text}
            onValueChange={(value, details) => details.reason !== 'item-press' && setText(value)}
          >
            <Autocomplete.Input
              className="input"
              placeholder="Search clients, topics, tasks and the manual"
              aria-label="Search"
            />
            <Autocomplete.Empty>
              {text !== '' && !found.isFetching && !inManual.isFetching && items.length === 0 && (
                <p className="muted">No results.</p>
              )}
            </Autocomplete.Empty>
            <Autocomplete.List className="palette-list">
              {(item: Item) => (
                <Autocomplete.Item key={item.id} value={item} onClick={() => choose(item)}>
                  <span className="break">{item.label}</span>
                  <span className="faint">{item.note}</span>
                </Autocomplete.Item>
              )}
            </Autocomplete.List>
          </Autocomplete.Root>
        </Dialog.Popup>
      </Dialog.Portal>
    </Dialog.Root>
  )
}
