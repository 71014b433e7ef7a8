package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net"

	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
)

// request is the purpose of a connection that one node opens to another. An empty one only tests
// that the node is there.
type request struct {
	Join   *replica.Member `json:"join,omitempty"`   // admits this new node
	Shard  *byte           `json:"shard,omitempty"`  // gets a copy of this shard
	Latest bool            `json:"latest,omitempty"` // with Shard: the copy must be current
	About  bool            `json:"about,omitempty"`  // gets the node's About
	// Program asks whether a program of the node, such as a bridge, has opened this client id.
	Program *string `json:"program,omitempty"`
	// Subscriber asks whether a session has some filters, and whether all nodes know that. Arrivals
	// makes the node deliver all that it has routed to this shard so far.
	Subscriber *subscriber `json:"subscriber,omitempty"`
	Arrivals   *byte       `json:"arrivals,omitempty"`
	// Clients makes the connection a trunk: a mux.Session with a stream for each client whose
	// socket the sender has, and whose session the receiver owns.
	Clients bool `json:"clients,omitempty"`
	// Balance makes the node hand over at once the Raft groups that others should lead.
	Balance bool `json:"balance,omitempty"`
	// Operator gives the connection to Handlers.Answer, for the HTTP requests of package fanout.
	Operator bool `json:"operator,omitempty"`
	// Keys exchanges the keys of flow_key_file. Each side then sends an array of texts.
	Keys bool `json:"keys,omitempty"`
	// Full has the ids of the mailboxes that are full at the sender.
	Full []string `json:"full,omitempty"`
	// Removed asks whether the node with this ID, which was a member, is none any more.
	Removed uint64 `json:"removed,omitempty"`
	// Invite is the address of a member that misses a node. If a new one is there, it joins.
	Invite  string           `json:"invite,omitempty"`
	Recover *recoveryRequest `json:"recover,omitempty"`
}

// joinAnswer is the answer to request.Join. With an Error it has neither members nor keys.
type joinAnswer struct {
	Cluster string           `json:"cluster"`
	Members []replica.Member `json:"members"`
	Error   string           `json:"error,omitempty"`
	Keys    []string         `json:"keys,omitempty"` // see Part.ShareKeys
}

// A requester opens a connection to another member, whose Part.Serve gets the request.
type requester func(ctx context.Context, id uint64, r request) (net.Conn, error)

// query sends a request, and decodes the JSON of the answer. It gives up when ctx ends.
func (open requester) query(ctx context.Context, id uint64, r request, answer any) error {
	conn, err := open(ctx, id, r)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	return json.NewDecoder(conn).Decode(answer)
}

// notify sends a request that has no answer. It is lost if the member cannot be reached.
func (open requester) notify(ctx context.Context, id uint64, r request) {
	if conn, err := open(ctx, id, r); err == nil {
		_ = conn.Close()
	}
}

// Serve implements mesh.Handler. It answers the request with which another node has opened a
// connection. A request that it does not know gets no answer. An empty request and an invitation
// need none, because the mesh has already taken the sender's address from its greeting.
func (p *Part) Serve(encoded json.RawMessage, conn net.Conn) {
	var r request
	if err := json.Unmarshal(encoded, &r); err != nil {
		return
	}
	switch {
	case r.Operator:
		p.handlers.Answer(conn)
	case r.Keys:
		p.keys.serve(conn)
	case r.Full != nil:
		p.receiveFull(r.Full)
	case r.About:
		if a := p.ownStatus(); !p.replica.Closed() { // Once closed, it would seem to have no data.
			_ = json.NewEncoder(conn).Encode(a) // The other node notices an error.
		}
	case r.Program != nil:
		_ = json.NewEncoder(conn).Encode(p.runsHere(*r.Program))
	case r.Subscriber != nil:
		p.serveSubscriber(r.Subscriber, conn)
	case r.Arrivals != nil:
		p.serveArrivals(*r.Arrivals, conn)
	case r.Removed != 0:
		// Lacks is true only if the committed list of members certainly lacks the node.
		_ = json.NewEncoder(conn).Encode(p.replica.Lacks(r.Removed))
	case r.Recover != nil:
		// A stopped node that recovers the cluster asks how far this one's Raft logs are, or for
		// the end of one.
		p.serveRecovery(r.Recover, conn)
	case r.Balance:
		p.replica.Balance()
	case r.Clients:
		p.trunks.serve(conn)
	case r.Shard != nil:
		if err := p.replica.Export(conn, *r.Shard, r.Latest); err != nil {
			p.log.Warn(fmt.Sprintf("cluster: shard %d for another node: %v", *r.Shard, err))
		}
	case r.Join != nil:
		a := joinAnswer{Cluster: p.identity.Cluster}
		// admit returns once the cluster has accepted the new member.
		if err := p.editor.admit(*r.Join); err != nil {
			a.Error = err.Error()
		} else {
			a.Members, a.Keys = p.replica.Members(), p.keys.stored()
		}
		_ = json.NewEncoder(conn).Encode(a)
	}
}

// queryAddress sends a request to the node at an address, and decodes the JSON of the answer. It
// needs no running mesh. from is the ID under which the caller greets.
func queryAddress(
	ctx context.Context, o *mesh.Options, from uint64, address string, r request, answer any,
) error {
	conn, err := mesh.OpenAt(ctx, *o, from, address, r)
	if err == nil {
		defer func() { _ = conn.Close() }()
		// Closing the connection interrupts the read when ctx ends.
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		err = json.NewDecoder(conn).Decode(answer)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	return nil
}
