import { keepPreviousData, useMutation, useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMay, useTenant } from '../../app/session'
import { bytes, dateAndTime, plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Empty } from '../../ui/empty'
import { Loaded } from '../../ui/loaded'
import { ManualLink } from '../../ui/manuallink'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { Suggestion } from '../overview/suggestion'
import { mountOf } from '../tenants/mount'
import { useInterval } from '../things/queries'
import { previewOf } from '../topics/messagelist'
import { useRefresh } from './queries'

type Delayed = Schemas['DelayedMessage']

// DelayedList lists the delayed messages that wait, beginning with the one that is due first.
export function DelayedList({ tenant }: { tenant?: string }) {
  const [cursor, setCursor] = useState<string>()
  const [cancelling, setCancelling] = useState<Delayed>()
  const found = useQuery({
    queryKey: ['delayed', tenant, cursor],
    refetchInterval: useInterval(),
    placeholderData: keepPreviousData,
    queryFn: () => body(api.GET('/api/v1/delayed', { params: { query: { tenant, cursor } } })),
  })
  return (
    <Loaded of={found}>
      {(page) => (
        <Panel
          title="Delayed messages"
          aside={
            page.total > 0 && (
              <div className="tools">
                <span className="muted">
                  {plural(page.total, 'message')}, {bytes(page.bytes)}
                </span>
                {cursor && (
                  <Button kind="quiet" onClick={() => setCursor(undefined)}>
                    Soonest
                  </Button>
                )}
                {page.next && (
                  <Button kind="quiet" onClick={() => setCursor(page.next)}>
                    Later
                  </Button>
                )}
              </div>
            )
          }
        >
          {page.total === 0 ? (
            <NoneWaiting enabled={page.enabled} />
          ) : (
            <Table label="Delayed messages" head={['Due', 'Message', 'Size', 'Key', 'Publisher', '']}>
              {page.items.map((m) => (
                <DelayedRow key={m.id} of={m} cancel={() => setCancelling(m)} />
              ))}
            </Table>
          )}
          {cancelling && <CancelDialog of={cancelling} close={() => setCancelling(undefined)} />}
        </Panel>
      )}
    </Loaded>
  )
}

function NoneWaiting({ enabled }: { enabled: boolean }) {
  if (!enabled) {
    return (
      <Empty title="Delayed messages are off">
        <p>
          With <code>delayed_messages true</code> in the broker's configuration, a client can have a message{' '}
          <ManualLink page="delayed.md">published later</ManualLink>.
        </p>
      </Empty>
    )
  }
  return (
    <Empty title="No delayed messages">
      <p>
        This <ManualLink page="delayed.md">delayed message</ManualLink> is published after five minutes:
      </p>
      {/* A dollar sign alone in double quotes is literal in both sh and cmd. */}
      <Suggestion command="pub" rest='-q 1 -t "$"delayed/300/home/light -m off' />
    </Empty>
  )
}

function DelayedRow({ of: m, cancel }: { of: Delayed; cancel: () => void }) {
  const mayCancel = useMay('publish')
  const mount = useTenant() ? undefined : mountOf(m.tenant)
  return (
    <tr>
      <td className="unbroken">{dateAndTime(m.due)}</td>
      <td className="mono break">
        <div className="faint">{m.topic}</div>
        {m.encoding === 'base64' ? previewOf(m.payload) : m.payload?.slice(0, 200)}
      </td>
      <td className="unbroken">{bytes(m.size)}</td>
      <td className="break">{m.key}</td>
      <td className="break">
        {m.client && (
          <Link to="/clients/client" search={{ id: m.client, mount }}>
            {m.client}
          </Link>
        )}
      </td>
      <td className="acts">
        {mayCancel && (
          <Button kind="quiet" onClick={cancel}>
            Cancel
          </Button>
        )}
      </td>
    </tr>
  )
}

function CancelDialog({ of: m, close }: { of: Delayed; close: () => void }) {
  const refresh = useRefresh('delayed')
  const cancel = useMutation({
    mutationFn: () => api.DELETE('/api/v1/delayed/{id}', { params: { path: { id: m.id } } }),
    onSuccess: close,
    onSettled: refresh,
  })
  return (
    <Confirm
      title="Delete this delayed message?"
      action="Delete"
      busy={cancel.isPending}
      error={cancel.error}
      onConfirm={() => cancel.mutate()}
      onClose={close}
    >
      <p className="break">
        The message to <span className="mono">{m.topic}</span>, which is due on {dateAndTime(m.due)}, will not be
        published.
      </p>
    </Confirm>
  )
}
