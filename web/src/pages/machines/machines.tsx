import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { exact, secondsSince, span } from '../../format/number'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Loaded } from '../../ui/loaded'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { State } from '../../ui/state'
import { Table } from '../../ui/table'
import { AddNode } from './addnode'

type Machine = Schemas['Node']
type Step = 'drain' | 'resume' | 'remove'

const kinds = { running: 'on', draining: 'off', drained: 'off', lost: 'bad' } as const

// drainTime is the time in seconds within which the clients of a machine are disconnected.
const drainTime = 60

// stepsOf returns what an operator can do with a machine of a cluster.
function stepsOf(m: Machine): Step[] {
  switch (m.state) {
    case 'running':
      return ['drain']
    case 'lost':
      return ['remove']
    case 'drained':
      return ['resume', 'remove']
    default:
      return ['resume']
  }
}

const names = { drain: 'Drain', resume: 'Resume', remove: 'Remove' }
const effects = {
  drain:
    'Its sessions and replicas move to other nodes. Its clients are disconnected within a minute and reconnect to other nodes.',
  resume: 'The node accepts clients again and takes back its share of the data.',
  remove: 'The node is removed from the cluster. Delete its data directory before it joins again.',
}

// Health says what is wrong with the cluster, and how many more machines may fail.
function Health({ of }: { of: Schemas['ClusterHealth'] }) {
  const spare = of.tolerates === 0 ? 'No node' : `${of.tolerates} ${of.tolerates === 1 ? 'node' : 'nodes'}`
  return (
    <Panel title="Cluster">
      <div className="panel-body">
        {of.problems?.map((problem) => (
          <div key={problem} className="break">
            <State kind="bad">{problem}</State>
          </div>
        ))}
        {of.shards_without_quorum === 0 && (
          <State kind={of.tolerates > 0 ? 'on' : 'waits'}>
            {spare} can fail without loss of quorum. Replicas per shard: {of.replicas}
          </State>
        )}
        {of.zones?.map((zone) => (
          <div key={zone.name} className="break">
            <State kind={zone.survivable ? 'on' : 'waits'}>
              The cluster {zone.survivable ? 'survives' : 'does not survive'} the loss of zone {zone.name}.
            </State>
          </div>
        ))}
      </div>
    </Panel>
  )
}

// NodeState shows the same word as the column STATE of `unio cluster status`.
function NodeState({ of }: { of: Machine }) {
  const running = of.state === 'running'
  if (of.problem) {
    return <State kind="bad">{running ? 'impaired' : of.state}</State>
  }
  if (running && (of.cluster_state === 'joining' || of.cluster_state === 'copying')) {
    return <State kind="waits">{of.cluster_state}</State>
  }
  return <State kind={kinds[of.state]}>{of.state}</State>
}

export function Machines() {
  const client = useQueryClient()
  const may = useMay('config:write')
  const [asked, ask] = useState<{ machine: Machine; step: Step }>()
  const found = useQuery({
    queryKey: ['nodes'],
    queryFn: () => body(api.GET('/api/v1/nodes')),
    refetchInterval: 2000,
  })
  const act = useMutation({
    mutationFn: ({ machine, step }: { machine: Machine; step: Step }) => {
      const params = { path: { id: machine.id ?? '' } }
      switch (step) {
        case 'drain':
          return api.POST('/api/v1/nodes/{id}/drain', { params, body: { seconds: drainTime } })
        case 'resume':
          return api.POST('/api/v1/nodes/{id}/resume', { params })
        default:
          return api.DELETE('/api/v1/nodes/{id}', { params })
      }
    },
    onSuccess: async () => {
      ask(undefined)
      await client.invalidateQueries({ queryKey: ['nodes'] })
    },
  })
  const health = found.data?.items.find((m) => m.here)?.cluster
  return (
    <Page title="Nodes" note="cluster members and their status">
      {health && <Health of={health} />}
      <Panel>
        <Loaded of={found}>
          {({ items }) => (
            <Table label="Nodes" head={['Node', 'State', 'Clients', 'Sessions', 'Data', 'Version', 'Uptime', '']}>
              {items.map((m) => (
                <tr key={m.id ?? m.name}>
                  <td>
                    {m.name}
                    {m.here && items.length > 1 && <span className="muted"> (this node)</span>}
                    {m.address && <div className="mono muted">{m.address}</div>}
                    {m.zone && <div className="muted break">zone {m.zone}</div>}
                  </td>
                  <td>
                    <NodeState of={m} />
                    {m.problem && <div className="muted break">{m.problem}</div>}
                  </td>
                  <td>
                    <Link to="/clients" search={items.length > 1 ? { node: m.name } : {}}>
                      {exact(m.clients)}
                    </Link>
                  </td>
                  <td>{m.sessions} %</td>
                  <td>{m.copies} %</td>
                  <td>{m.version}</td>
                  <td>{m.started ? span(secondsSince(m.started)) : ''}</td>
                  <td className="acts">
                    {may &&
                      items.length > 1 &&
                      stepsOf(m).map((step) => (
                        <Button
                          key={step}
                          kind="quiet"
                          onClick={() => {
                            act.reset()
                            ask({ machine: m, step })
                          }}
                        >
                          {names[step]}
                        </Button>
                      ))}
                  </td>
                </tr>
              ))}
            </Table>
          )}
        </Loaded>
      </Panel>
      {asked && (
        <Confirm
          title={`${names[asked.step]} ${asked.machine.address ?? asked.machine.name}?`}
          action={names[asked.step]}
          busy={act.isPending}
          error={act.error}
          onConfirm={() => act.mutate(asked)}
          onClose={() => ask(undefined)}
        >
          {effects[asked.step]}
          {asked.step === 'drain' && asked.machine.drain_risk && (
            <b className="warn"> Warning: {asked.machine.drain_risk}.</b>
          )}
        </Confirm>
      )}
      {may && found.data && <AddNode inCluster={health !== undefined} />}
    </Page>
  )
}
