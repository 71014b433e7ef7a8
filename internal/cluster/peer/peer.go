// Package peer describes the nodes of a cluster. It is apart from package cluster so that those who
// only send requests to other nodes depend on neither Raft nor Pebble.
package peer

// Peer is a node of the cluster, for operators who use one node to see and change all.
type Peer struct {
	ID      uint64
	Name    string // no other node has the same
	Here    bool   // it is this one
	Linked  bool   // it is connected with this one, or is it
	Leaving bool   // it is being drained, or has been
}
