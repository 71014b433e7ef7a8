package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/lib/cores"
)

// Description is what a machine with the broker says of itself.
type Description struct {
	Name    string    `json:"name"`
	Version string    `json:"version"`
	Started time.Time `json:"started,omitzero"`
	System  string    `json:"system"`
	CPUs    int       `json:"cpus"`
	PID     int       `json:"pid"`
	Problem string    `json:"problem,omitempty" doc:"why it is impaired, such as a full disk"`
}

// Node is one machine with the broker. A broker that is alone has one.
type Node struct {
	ID string `json:"id,omitempty" doc:"in the cluster"`
	Description
	Here     bool   `json:"here" doc:"this node answered the request"`
	Address  string `json:"address,omitempty" doc:"for the other nodes"`
	State    string `json:"state" enum:"running,draining,drained,lost" doc:"lost: it is not responding"`
	Clients  int    `json:"clients"`
	Sessions int    `json:"sessions" doc:"percentage of the persistent sessions that it serves"`
	Copies   int    `json:"copies" doc:"percentage of the stored data that it has on disk"`
	Level    int    `json:"level,omitempty" doc:"the highest cluster level that its version supports; the cluster uses the lowest"`
	Moving   int    `json:"moving" doc:"percentage of the persistent sessions that it serves and that are moving to other nodes, or whose data is"`

	ClusterState string `json:"cluster_state,omitempty" enum:"joining,copying,serving,without_quorum,stalled,draining,removed" doc:"only a node that is serving is ready; missing for a lost node, and without a cluster"`
	Zone         string `json:"zone,omitempty" doc:"its cluster_zone"`

	DrainRisk string         `json:"drain_risk,omitempty" doc:"why draining it would leave too few replicas"`
	Cluster   *ClusterHealth `json:"cluster,omitempty" doc:"only for the node that answered"`
}

// ClusterHealth is how the cluster is, as one node sees it.
type ClusterHealth struct {
	cluster.Health
	Problems []string       `json:"problems,omitempty" doc:"lost nodes, broken links, and shards in trouble"`
	Zones    []cluster.Zone `json:"zones,omitempty" doc:"the values of cluster_zone among the data nodes"`
}

type (
	nodeID struct {
		ID string `path:"id" maxLength:"20"`
	}
	drainNode struct {
		ID   string `path:"id" maxLength:"20"`
		Body struct {
			Seconds int `json:"seconds" minimum:"0" maximum:"86400" doc:"the time within which its clients are disconnected"`
		}
	}
)

// nodes has the operations on the machines of a cluster.
type nodes struct{ *Sources }

func (n nodes) mount(a *admin.API) {
	const tag = "The broker"
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/nodes", "list-nodes", tag,
		"List the nodes"),
		func(ctx context.Context, _ *struct{}) (*admin.Items[Node], error) {
			return admin.ItemsOf(n.list(ctx)), nil
		})
	admin.Add(a, accounts.WriteConfig, admin.Describe(
		http.MethodPost,
		"/nodes/{id}/drain",
		"drain-node",
		tag,
		"Drain a node: move its sessions, data and clients to other nodes, so that it can be "+
			"stopped or removed",
	),
		func(_ context.Context, in *drainNode) (*struct{}, error) {
			return nil, n.change(in.ID, func(id uint64) error {
				return n.Cluster.Drain(id, time.Duration(in.Body.Seconds)*time.Second)
			})
		})
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodPost, "/nodes/{id}/resume",
		"resume-node", tag, "Return a drained node to service"),
		func(_ context.Context, in *nodeID) (*struct{}, error) {
			return nil, n.change(in.ID, n.Cluster.Resume)
		})
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodPost, "/nodes/rebalance",
		"rebalance-nodes", tag, "Rebalance the sessions across the nodes now"),
		func(ctx context.Context, _ *struct{}) (*struct{}, error) {
			err := n.Cluster.Balance(ctx)
			if errors.Is(err, cluster.ErrUnknown) {
				err = admin.NotFound("no_node", err.Error())
			}
			return nil, err
		})
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodDelete, "/nodes/{id}",
		"remove-node", tag, "Remove a lost or drained node from the cluster"),
		func(ctx context.Context, in *nodeID) (*struct{}, error) {
			return nil, n.change(in.ID, func(id uint64) error { return n.Cluster.Remove(ctx, id) })
		})
}

// change calls fn for a machine.
func (n nodes) change(name string, fn func(id uint64) error) error {
	id, err := strconv.ParseUint(name, 10, 64)
	if err != nil {
		return admin.Invalid("id", "expected a node ID from the list of nodes")
	}
	switch err = fn(id); {
	case errors.Is(err, cluster.ErrUnknown):
		return admin.NotFound("no_node", err.Error())
	case errors.Is(err, cluster.ErrNeeded):
		return admin.NewProblem(http.StatusConflict, "node_needed", err.Error())
	case admin.Disagreement(err) != nil:
		return admin.Disagreement(err)
	}
	return err
}

// list returns the nodes of the cluster, or the broker that is alone.
func (n nodes) list(ctx context.Context) []Node {
	machines := n.Cluster.Nodes(ctx)
	if len(machines) == 0 {
		return []Node{{
			Description: n.Describe(), Here: true, State: "running", Sessions: 100, Copies: 100,
			Clients: int(n.Broker.Stats().Connections),
		}}
	}
	all := make([]Node, 0, len(machines))
	for _, m := range machines {
		node := Node{
			ID: strconv.FormatUint(m.ID, 10), Here: m.Here, Address: m.Address, State: "lost",
			Description: Description{Name: m.Name}, Level: m.Level, Zone: m.Zone,
			DrainRisk: cluster.DrainRisk(machines, m.ID),
		}
		if h, ok := n.Cluster.Health(); ok && m.Here {
			h.Discount(machines)
			node.Cluster = &ClusterHealth{h, h.Problems(machines), h.Zones(machines)}
		}
		if m.About != nil {
			node.State, node.ClusterState = "running", string(m.State)
			if json.Unmarshal(m.Description, &node.Description) != nil {
				node.Description = Description{} // a later version
			}
			node.Name = m.Name // others may have the one that it says
			node.Level = cmp.Or(m.KnownLevel, m.Level)
			node.Clients = m.Clients
			node.Sessions = percentage(m.Leads)
			node.Copies = percentage(m.Copies)
			node.Moving = percentage(m.Moving)
		}
		switch {
		case !m.Leaving || m.About == nil:
		case m.Copies == 0 && m.Clients+m.Proxied == 0 && !m.HandsOver:
			node.State = "drained"
		default:
			node.State, node.Clients = "draining", m.Clients+m.Proxied
		}
		all = append(all, node)
	}
	return all
}

func percentage(groups int) int { return (100*groups + cluster.Groups/2) / cluster.Groups }

// Describe describes this machine.
func (s *Sources) Describe() Description {
	name, err := os.Hostname()
	if err != nil {
		name = "localhost"
	}
	d := Description{
		Name: name, Version: s.Version(), Started: started.UTC(),
		System: runtime.GOOS + "/" + runtime.GOARCH, CPUs: cores.Count(), PID: os.Getpid(),
	}
	if err := s.Fault(); err != nil {
		d.Problem = err.Error()
	}
	return d
}

// started is when the process has started.
var started = time.Now()
