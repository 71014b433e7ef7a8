import { useMutation } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { say, sayError } from '../../ui/toast'
import { freeName, reachesPeople, selectsProblems, silenceAfter, silenceFlow } from '../flows/notifications'
import { NotifyDialog } from '../flows/notifydialog'
import { named, useFlows } from '../flows/queries'
import type { Came } from './messages'

const flowPrefix = 'silent-'

// usualTarget returns the connector and the user of a flow that notifies already, if there is one.
async function usualTarget() {
  const [flows, connectors] = await Promise.all([body(api.GET('/api/v1/flows')), body(api.GET('/api/v1/connectors'))])
  const targets = connectors.items.filter(reachesPeople).map((c) => c.name)
  for (const flow of flows.items.filter((f) => selectsProblems(f) || f.name.startsWith(flowPrefix))) {
    const action = flow.actions.find((a) => targets.includes(a.connector))
    if (action) {
      const { user } = await body(api.GET('/api/v1/flows/{id}', named(flow.name)))
      return { connector: action.connector, user, flows: flows.items }
    }
  }
  return undefined
}

// TellSilence makes a flow that reports when a topic stops sending. It asks only if it does not know whom to tell.
export function TellSilence({ filter, messages }: { filter: string; messages: readonly Came[] }) {
  const flows = useFlows()
  const [askedPeriod, setAskedPeriod] = useState<string>() // defined while the dialog is open
  const period = () => `${silenceAfter(messages)}m`
  const create = useMutation({
    mutationFn: async () => {
      const target = await usualTarget()
      if (!target) {
        setAskedPeriod(period())
        return
      }
      const name = freeName(flowPrefix + filter, target.flows)
      await api.PUT('/api/v1/flows/{id}', {
        ...named(name),
        body: { ...silenceFlow(target.connector, filter, period()), user: target.user },
      })
      await flows.refetch()
      say(`${target.connector} is told after ${silenceAfter(messages)} minutes of silence`, () => {
        api.DELETE('/api/v1/flows/{id}', named(name)).catch(sayError)
      })
    },
    onError: (error) => {
      sayError(error)
      setAskedPeriod(period()) // The dialog can choose another user.
    },
  })
  const watching = flows.data?.items.find((f) => f.name.startsWith(flowPrefix) && f.topics.includes(filter))
  return (
    <>
      {watching ? (
        <Link className="button quiet" to="/flows/flow" search={{ name: watching.name }}>
          Watched for silence
        </Link>
      ) : (
        <Button kind="quiet" busy={create.isPending} onClick={() => create.mutate()}>
          Tell me when this topic is silent
        </Button>
      )}
      {askedPeriod !== undefined && (
        <NotifyDialog
          title="Tell me when this topic is silent"
          flowName={flowPrefix + filter}
          flowFor={(to) => silenceFlow(to, filter, askedPeriod)}
          onClose={() => setAskedPeriod(undefined)}
        >
          <Field label="Silent after">
            <input required value={askedPeriod} onChange={(e) => setAskedPeriod(e.target.value)} />
          </Field>
        </NotifyDialog>
      )}
    </>
  )
}
