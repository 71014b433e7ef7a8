package bridge

import (
	"fmt"
	"os"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// A container gets a new host name each time that it is made. With it, a bridge would leave its
// session at the other broker behind, with all that waits there. So the image stores the host name
// under which it first had a bridge. Elsewhere the name is not stored, because the copies of a disk
// must not share a client id.

// KeepIDsVariable is the environment variable from which a server sets Options.KeepsIDs.
const KeepIDsVariable = "UNIO_KEEP_BRIDGE_IDS"

const firstHostKey = "first"

// firstHost is the value of format.BridgeHostTable.
type firstHost struct {
	Name string `json:"name"`
}

// recallFirstHost sets s.firstHost, if the bridges keep their ids.
func (s *Bridges) recallFirstHost() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.o.KeepsIDs || s.clustered { // Bridges have no default ids in a cluster.
		return nil
	}
	first := firstHost{Name: s.hostName()}
	data, found, err := s.broker.Store().Get(format.BridgeHostTable, firstHostKey)
	if found {
		err = format.BridgeHost.Unmarshal(data, &first)
	}
	if err != nil {
		return fmt.Errorf("the host name for the client ids of bridges in the store: %w", err)
	}
	if first.Name != s.hostName() {
		s.log.Info("The default client ids of bridges keep the earlier host name " + first.Name +
			".")
	}
	s.firstHost, s.isFirstHostStored = first.Name, found
	return nil
}

// storeFirstHost stores s.firstHost as soon as there is a bridge. mu is held.
func (s *Bridges) storeFirstHost() {
	if s.firstHost == "" || s.isFirstHostStored || len(s.wanted) == 0 {
		return
	}
	data, err := format.BridgeHost.Marshal(firstHost{Name: s.firstHost})
	if err == nil {
		err = state.Commit(s.broker.Store(), func(tx *store.Tx) error {
			return tx.Put(format.BridgeHostTable, firstHostKey, data)
		})
	}
	s.isFirstHostStored = err == nil
	if err != nil { // A broker starts on a full disk.
		s.log.Warn("The host name for the client ids of bridges cannot be stored: " + err.Error() +
			". The next reload tries again.")
	}
}

// hostName returns the host name for default client ids. mu is held.
func (s *Bridges) hostName() string {
	if s.firstHost != "" {
		return s.firstHost
	}
	host, _ := os.Hostname() // An id is valid without it.
	return host
}

// useFirstHost gives b, which is the i-th bridge of s.cfg, the remote client id that it had at
// first, unless a line sets one. mu is held.
func (s *Bridges) useFirstHost(b *config.Bridge, i int) {
	isDefault := func(option string) bool {
		return s.cfg.BridgeOrigin(option, i) == s.cfg.BridgeOrigin("connection", i)
	}
	if s.firstHost == "" || !isDefault("remote_clientid") {
		return
	}
	b.RemoteClientID = s.firstHost + "." + b.Name
	if isDefault("notification_topic") {
		b.NotificationTopic = "$SYS/broker/connection/" + b.RemoteClientID + "/state"
	}
}
