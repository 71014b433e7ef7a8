import { Panel } from '../../ui/panel'
import { Command } from '../overview/command'

// AddNode has the commands, and not the token: that is the secret of the cluster.
export function AddNode({ inCluster }: { inCluster: boolean }) {
  return (
    <Panel title="Add a node">
      <div className="panel-body stack">
        <p>
          {inCluster
            ? 'On any node, print a token:'
            : 'Stop this broker, make it a cluster, and start it again. This prints a token:'}
        </p>
        <Command text={`sudo unio cluster ${inCluster ? 'token' : 'init'} -c /etc/unio/unio.conf`} />
        <p>On the new node, before you start its broker:</p>
        <Command text="sudo unio cluster join -c /etc/unio/unio.conf TOKEN" />
      </div>
    </Panel>
  )
}
