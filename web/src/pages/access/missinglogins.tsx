import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { exact, plural, secondsSince, span } from '../../format/number'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { sayError } from '../../ui/toast'
import type { Learning } from './learning'
import { PasswordsDialog } from './passwordsdialog'
import { placesOf } from './places'
import { UserDialog } from './userdialog'

const shownAtFirst = 10

// MissingLogins lists who has not logged in, and creates their users in an order that locks nobody out.
export function MissingLogins({ of: learning }: { of: Learning }) {
  const may = useMay('access:write')
  const users = useQuery({ queryKey: ['users'], queryFn: () => body(api.GET('/api/v1/users')) }).data
  const [settingPasswords, setSettingPasswords] = useState(false)
  const [newUser, setNewUser] = useState<string>()
  const [showAll, setShowAll] = useState(false)
  const [dismissing, setDismissing] = useState<string>()
  const missing = learning.missing_logins
  const exists = (name: string) => users?.items.some((u) => u.name === name) ?? false
  const unchecked = missing.filter((m) => !m.anonymous && !exists(m.name)).map((m) => m.name)
  const anonymous = missing.filter((m) => m.anonymous).length
  // With the first user the broker checks all usernames, so those in use must get their passwords first.
  const passwordsFirst = unchecked.length > 0 && users?.items.length === 0
  const mayCreate = may && placesOf(users).length > 0
  return (
    <Panel title="Logins">
      <div className="panel-body learned">
        {missing.length === 0 && <AllLoggedIn of={learning} />}
        {unchecked.length > 0 && (
          <>
            <p>
              Devices send {plural(unchecked.length, 'username')} that nobody checks. Enter the passwords that they
              already use, and you need not touch these devices.
            </p>
            {may && users?.console && (
              <div className="tools">
                <Button onClick={() => setSettingPasswords(true)}>Enter their passwords</Button>
              </div>
            )}
          </>
        )}
        {anonymous > 0 && (
          <p>
            {plural(anonymous, 'client connects', 'clients connect')} without a username. Create a login for each, and
            then enter it in the device. It leaves this list when it has logged in with the same client id. If a device
            makes up a new id each time, dismiss its old ids once they are no longer seen.
            {passwordsFirst &&
              ' Enter the passwords above first, because the first user makes the broker refuse all unknown usernames.'}
          </p>
        )}
        {missing.length > 0 && learning.state !== 'running' && (
          <p className="warn">This list changes only while the broker learns.</p>
        )}
      </div>
      {missing.length > 0 && (
        <Table label="Clients without a login" head={['Name', 'State', 'Address', 'Last seen', '']}>
          {(showAll ? missing : missing.slice(0, shownAtFirst)).map((m) => (
            <tr key={`${m.anonymous} ${m.name}`}>
              <td className="break">
                {m.name}
                {m.clients > 1 && <span className="faint"> {exact(m.clients)} clients</span>}
              </td>
              <td>{stateOf(m.anonymous, exists(m.name))}</td>
              <td className="mono muted">{m.address}</td>
              <td className="muted">{span(secondsSince(m.last))} ago</td>
              <td className="acts">
                {mayCreate && m.anonymous && !exists(m.name) && (
                  <Button
                    kind="quiet"
                    disabled={passwordsFirst}
                    onClick={() => setNewUser(m.name.replace(/[-_]?\*$/, ''))}
                  >
                    Create login
                  </Button>
                )}
                {may && (
                  <Button kind="quiet" onClick={() => setDismissing(m.name)}>
                    Dismiss
                  </Button>
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {!showAll && missing.length > shownAtFirst && (
        <div className="panel-body">
          <Button kind="quiet" onClick={() => setShowAll(true)}>
            Show more of the {exact(learning.without_login)}
          </Button>
        </div>
      )}
      {dismissing !== undefined && <Dismiss name={dismissing} close={() => setDismissing(undefined)} />}
      {settingPasswords && <PasswordsDialog names={unchecked} close={() => setSettingPasswords(false)} />}
      {newUser !== undefined && <UserDialog suggested={newUser} all={users} close={() => setNewUser(undefined)} />}
    </Panel>
  )
}

function Dismiss({ name, close }: { name: string; close: () => void }) {
  const client = useQueryClient()
  const dismiss = useMutation({
    mutationFn: () => api.DELETE('/api/v1/rules/logins/missing', { params: { query: { name } } }),
    onSuccess: () => client.invalidateQueries({ queryKey: ['learned'] }).then(close),
    onError: sayError,
  })
  return (
    <Confirm
      title={`Dismiss ${name}?`}
      action="Dismiss"
      busy={dismiss.isPending}
      onConfirm={() => dismiss.mutate()}
      onClose={close}
    >
      <p>
        Its requests leave the record, so the suggested rules no longer allow them. If it is still in use, it returns
        with its next request.
      </p>
    </Confirm>
  )
}

function stateOf(anonymous: boolean, userExists: boolean): string {
  if (anonymous) {
    return userExists ? 'Enter its login in the device' : 'Anonymous'
  }
  return userExists ? 'Has not logged in yet' : 'Password is not checked'
}

function AllLoggedIn({ of: learning }: { of: Learning }) {
  if (learning.clients === 0) {
    return <p className="muted">No client has connected yet.</p>
  }
  if (learning.missing.length > 0 || learning.missed > 0 || learning.gaps.length > 0) {
    return (
      <p className="warn">
        All recorded clients log in, but the record is incomplete. Try the rules before you refuse anonymous clients.
      </p>
    )
  }
  return (
    <p>
      All recorded clients log in. If every device has connected since learning began, it is safe to refuse anonymous
      clients.
    </p>
  )
}
