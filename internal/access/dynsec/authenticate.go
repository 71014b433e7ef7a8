package dynsec

import (
	"context"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
)

// Check authenticates a client by its user name, password and client identifier. A nil password
// means that the client sent none. Check takes as long for an unknown client as for a wrong
// password. An error means that the password could not be checked.
func (s *Security) Check(
	ctx context.Context, c *broker.Client, password []byte,
) (auth.Answer, error) {
	if !c.HasUsername || password == nil {
		return auth.Unknown("no user name, or no password"), nil
	}
	hash := s.hashOf(c.Username)
	if hash == nil {
		hash = s.decoy.Hash()
	} else {
		s.decoy.Like(hash)
	}
	ok, err := s.options.Gate.Matches(ctx, &auth.Request{Client: c, Password: password}, hash)
	if err != nil {
		return auth.Answer{}, err
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	own := s.content.clients[c.Username] // a request may have changed it meanwhile
	switch {
	case own == nil:
		return auth.Unknown("unknown client"), nil
	case own.hash == nil, len(password) == 0: // a file may contain the hash of an empty password
		return auth.Denied("the client has no password"), nil
	case own.hash != hash || !ok:
		return auth.Denied("wrong password"), nil
	}
	if why := own.refusalReason(c); why != "" {
		return auth.Denied(why), nil
	}
	return auth.Answer{
		Verdict: auth.Allow, Reason: "password", Attributes: own.attributes(), Proof: hash.String(),
	}, nil
}

// hashOf returns the hash of a client. It is nil if the client is unknown or has no password.
func (s *Security) hashOf(username string) *auth.Hash {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if own := s.content.clients[username]; own != nil {
		return own.hash
	}
	return nil
}

// Foresee returns the answer that Check gives for every password. ok is false if the answer depends
// on the password.
func (s *Security) Foresee(c *broker.Client) (a auth.Answer, ok bool) {
	if !c.HasUsername {
		return auth.Unknown("no user name, or no password"), true
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	own := s.content.clients[c.Username]
	switch {
	case own == nil:
		return auth.Unknown("unknown client"), true
	case own.hash == nil:
		return auth.Denied("the client has no password"), true
	}
	why := own.refusalReason(c)
	return auth.Denied(why), why != ""
}

// refusalReason returns the reason why a client may not log in, even with the right password. It
// returns an empty string if the client may log in.
func (c *client) refusalReason(connected *broker.Client) string {
	switch {
	case c.disabled:
		return "the client is disabled"
	case c.clientID != "" && c.clientID != connected.ID:
		return "the client has another client id"
	}
	return ""
}

// HasClient reports whether there is a client with a user name.
func (s *Security) HasClient(username string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.content.clients[username] != nil
}

// Attributes returns the groups and roles of a client. It returns nil if the client is unknown.
func (s *Security) Attributes(username string) map[string][]string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if own := s.content.clients[username]; own != nil {
		return own.attributes()
	}
	return nil
}

// Valid reports whether a client that Check accepted would still be accepted. The password is not
// known any more, so Valid compares proof, the Proof of the earlier Answer, with the stored hash.
func (s *Security) Valid(c *broker.Client, proof any) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	own := s.content.clients[c.Username]
	return own != nil && own.hash != nil && own.hash.String() == proof && own.refusalReason(c) == ""
}
