import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useNavigate } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body, Problem, type Schemas } from '../api/client'
import { Button } from '../ui/button'
import { Check } from '../ui/check'
import { Lines } from '../ui/lines'
import { RequestError } from '../ui/requesterror'
import { Door } from './door'
import { firstOperator, FirstOperatorFields, type Credentials } from './firstoperator'
import { meKey } from './me'

type Plan = Schemas['SetupPlan']

const restartTimeout = 60_000 // ms
const pollPause = 250 // ms

// logInAfterRestart waits for the broker with the new files. Only that one does not know the
// session that the setup has begun.
async function logInAfterRestart(operator: Credentials): Promise<Schemas['Me']> {
  const deadline = Date.now() + restartTimeout
  while (Date.now() < deadline) {
    const failure: unknown = await api.GET('/api/v1/me').then(
      () => undefined,
      (e: unknown) => e,
    )
    if (failure instanceof Problem && failure.status === 401) {
      return body(api.POST('/api/v1/login', { body: operator }))
    }
    await new Promise((resume) => setTimeout(resume, pollPause))
  }
  throw new Error('The files are written, but the broker has not come back. Its terminal says why.')
}

// Install writes the first configuration of a broker, and logs in when the broker runs with it.
export function Install({ token, plan, skip }: { token: string; plan: Plan; skip: () => void }) {
  const [operator, setOperator] = useState(firstOperator)
  const remote = plan.remote ?? false
  const [network, setNetwork] = useState(remote)
  const [openConsole, setOpenConsole] = useState(remote)
  // The page can follow the restart only if the console stays at its address.
  const moves = openConsole !== remote
  const login = useMutation({ mutationFn: () => logInAfterRestart(operator) })
  const install = useMutation({
    mutationFn: () => api.POST('/api/v1/setup/broker', { body: { token, ...operator, network, console: openConsole } }),
    onSuccess: () => moves || login.mutate(),
  })
  if (install.isSuccess && moves) {
    return <Moved plan={plan} toNetwork={openConsole} />
  }
  if (install.isSuccess) {
    return <Installed plan={plan} me={login.data} error={login.error} />
  }
  return (
    <Door title="Set up this broker">
      <p className="muted">
        Unio writes a configuration, a TLS certificate and its data to <code className="break">{plan.folder}</code>, and
        restarts with them. It then keeps a history of messages, and every device needs a login.
      </p>
      <form
        onSubmit={(e) => {
          e.preventDefault()
          install.mutate()
        }}
      >
        <h2>Your login for this console</h2>
        <FirstOperatorFields value={operator} onChange={setOperator} />
        <div className="field">
          <Check label="Accept devices from the network" checked={network} onChange={setNetwork} />
          <p className="faint">
            This opens the ports {plan.port} and {plan.tls_port} (TLS) to other hosts. Without it, only programs on this
            host can connect.
          </p>
        </div>
        <div className="field">
          <Check label="Open this console to the network" checked={openConsole} onChange={setOpenConsole} />
          <p className="faint">
            It is then at <span className="break">{plan.console_url}</span>, with a certificate that browsers ask about
            once.
          </p>
        </div>
        {install.error && <RequestError error={install.error} />}
        <Button kind="main" type="submit" busy={install.isPending}>
          Set up this broker
        </Button>
      </form>
      <Button kind="quiet" onClick={skip}>
        Only look around, and save nothing
      </Button>
    </Door>
  )
}

// NextStart shows how the broker is started from now on. A container needs no command.
function NextStart({ plan }: { plan: Plan }) {
  return (
    <>
      {plan.command && (
        <>
          <p>From now on, start it with this command:</p>
          <Lines text={plan.command} what="the command" />
        </>
      )}
      {plan.service_command && (
        <>
          <p>Or stop it with Ctrl-C, and make it a service that starts at each boot:</p>
          <Lines text={plan.service_command} what="the command for the service" />
        </>
      )}
    </>
  )
}

// Moved says where the console is, if the setup has changed that.
function Moved({ plan, toNetwork }: { plan: Plan; toNetwork: boolean }) {
  return (
    <Door title="This broker is set up">
      <NextStart plan={plan} />
      {toNetwork ? (
        <a className="button main" href={plan.console_url}>
          Log in at {plan.console_url}
        </a>
      ) : (
        <p>
          The console is now only on the broker&apos;s host. <code>unio console</code> there shows the way to it.
        </p>
      )}
    </Door>
  )
}

// Installed shows the command for the next start. me is missing while the broker restarts.
function Installed({ plan, me, error }: { plan: Plan; me?: Schemas['Me']; error: Error | null }) {
  const client = useQueryClient()
  const navigate = useNavigate()
  const enter = async (to: '/' | '/clients/add', operator: Schemas['Me']) => {
    // Unlike become, this keeps the plan, which could not be asked for again.
    client.setQueryData(meKey, operator)
    await navigate({ to, replace: true })
  }
  return (
    <Door title={me ? 'This broker is set up' : 'The broker is restarting'}>
      <NextStart plan={plan} />
      {error && <RequestError error={error} />}
      {me && (
        <>
          <Button kind="main" autoFocus onClick={() => void enter('/clients/add', me)}>
            Add a device
          </Button>
          <Button onClick={() => void enter('/', me)}>Open the console</Button>
        </>
      )}
    </Door>
  )
}
