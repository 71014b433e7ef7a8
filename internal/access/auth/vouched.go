package auth

import "github.com/uniomq/unio/broker"

// Vouched reports whether a backend of the chain has authenticated an accepted client. The
// transport is one of these backends. Without it, allow_anonymous accepted the client.
func Vouched(c *broker.Client) bool {
	p := proofOf(c)
	return p.backend != ""
}

// ProofOf returns Answer.Proof of the backend that has accepted a client.
func ProofOf(c *broker.Client) any {
	p := proofOf(c)
	return p.value
}
