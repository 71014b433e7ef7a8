package bridge

import (
	"os"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/store"
)

// The default client ids of a bridge have the name of the host, which a container gets anew each
// time that it is made. So a bridge with such ids goes on with the local id under which it has its
// queue. Its remote id follows the host, except in the image: see firstHost.

// defaultID returns the local client id that a bridge has on a host, unless its lines name one.
func defaultID(host, bridge string) string { return "local." + host + "." + bridge }

// findEarlierIDs sets s.earlierIDs, and uses them. mu is held.
func (s *Bridges) findEarlierIDs() error {
	if s.clustered { // Bridges have no default ids there.
		return nil
	}
	host, _ := os.Hostname() // Without it, no bridge has a default id.
	wanted, candidates := s.sessions(), map[string][]string{}
	err := s.broker.Store().Scan(store.Range{Table: table}, func(id string, name []byte) bool {
		own := defaultID(host, string(name))
		_, isTaken := wanted[id]
		wasDefault := strings.HasPrefix(id, "local.") && strings.HasSuffix(id, "."+string(name))
		if id == own || wanted[own] && wasDefault && !isTaken {
			candidates[own] = append(candidates[own], id)
		}
		return true
	})
	s.earlierIDs = map[string]string{}
	for own, ids := range candidates {
		s.earlierIDs[own] = s.choose(own, ids)
	}
	for _, b := range s.wanted {
		if id := s.queueOf(&b.Bridge); id != b.LocalClientID {
			s.log.Info("Bridge " + b.Name + " goes on with the queue that it had as " + id + ".")
			b.LocalClientID = id
		}
	}
	return err
}

// choose returns the id of the queue that was in use last. The others have been retired.
func (s *Bridges) choose(own string, ids []string) string {
	chosen := ids[0]
	for _, id := range ids {
		if !s.o.Retired.Has(id) && (id == own || s.o.Retired.Has(chosen)) {
			chosen = id
		}
	}
	return chosen
}

// queueOf returns the local client id that a bridge of the configuration runs with.
func (s *Bridges) queueOf(b *config.Bridge) string {
	if id, ok := s.earlierIDs[b.LocalClientID]; ok {
		return id
	}
	return b.LocalClientID
}
