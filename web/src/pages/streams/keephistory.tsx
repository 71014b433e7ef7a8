import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { exact } from '../../format/number'
import { Button } from '../../ui/button'
import { ManualLink } from '../../ui/manuallink'
import { Modal } from '../../ui/modal'
import { RequestError } from '../../ui/requesterror'
import { say } from '../../ui/toast'
import { historyDefinition, historyName } from './history'
import { named, useRefresh } from './queries'

// createHistory reads the list first, because saving a stream replaces one of the same name.
async function createHistory(filter: string) {
  const { items, unavailable } = await body(api.GET('/api/v1/streams'))
  if (unavailable) {
    throw new Error(unavailable)
  }
  const definition = historyDefinition(filter)
  await api.PUT('/api/v1/streams/{name}', { ...named(historyName(filter, items)), body: definition })
  return definition
}

// KeepHistory is the button that turns on a history for a filter, or says why that is not possible.
export function KeepHistory({ filter, children }: { filter: string; children: React.ReactNode }) {
  const mayWrite = useMay('flows:write')
  const refresh = useRefresh('streams')
  const [refusal, setRefusal] = useState<Error>()
  const create = useMutation({
    mutationFn: () => createHistory(filter),
    onSuccess: ({ keep }) => {
      say(`From now on, the last ${exact(keep)} messages of each topic are kept, for up to a week`)
      return refresh()
    },
    onError: setRefusal,
  })
  const click = () =>
    mayWrite
      ? create.mutate()
      : setRefusal(new Error('Turning on a history needs the scope flows:write. Ask an admin.'))
  const close = () => setRefusal(undefined)
  return (
    <>
      <Button busy={create.isPending} onClick={click}>
        {children}
      </Button>
      {refusal && (
        <Modal title="The history cannot be turned on" action="Close" closes onSubmit={close} onClose={close}>
          <RequestError error={refusal} />
          <p>
            <ManualLink page="guides/history.md">What a history needs</ManualLink>
          </p>
        </Modal>
      )}
    </>
  )
}
