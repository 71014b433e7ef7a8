package brokerpart

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/store/disk"
)

// Machine is the network and the disk on which a server runs. The zero value stands for those of
// the operating system. The simulator gives each server its own.
type Machine struct {
	Network network.Network
	// FS has the store and the Raft logs. Its paths must be those of the operating system, where
	// the server keeps its other files.
	FS vfs.FS
	// ListenForBackups replaces the store's method of that name, which opens a Unix socket.
	ListenForBackups func(*disk.Store) error
	// Level, unless it is 0, is the highest cluster level that the node says it knows.
	Level int
}

func (m Machine) listenForBackups(s *disk.Store) error {
	if m.ListenForBackups == nil {
		return s.ListenForBackups()
	}
	return m.ListenForBackups(s)
}
