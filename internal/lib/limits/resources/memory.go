// Package resources divides the memory and the file descriptors of the process, so that clients
// cannot take what the store, the log and operators need.
package resources

import (
	"cmp"
	"math"
	"sync"
)

// Memory is the value of memory_limit in bytes. 0 means no limit, and then the sizes are defaults
// that only a small cgroup lowers.
type Memory int64

// Plenty is the limit from which a database gets no larger.
const Plenty Memory = 512 << 20

// smallHost is the memory of a machine that does not tell.
const smallHost = 1 << 30

// machine is the memory that the process can have: that of its cgroup, or else of the host.
var machine = sync.OnceValue(func() Memory {
	return min(Container(), Memory(min(cmp.Or(hostMemory(), smallHost), math.MaxInt)))
})

// Queues returns how many bytes the long queues in memory may take together.
func (m Memory) Queues() int64 {
	if m <= 0 {
		m = machine()
	}
	return int64(m) / 8
}

// MemTable returns the size of a memtable of a Pebble database.
func (m Memory) MemTable() int64 {
	if m <= 0 {
		return min(4<<20, Available().MemTable())
	}
	return max(int64(min(m, Plenty))/32, 256<<10)
}

// Database returns the cache size of a Pebble database. Pebble counts its memtables against the
// cache, so this is about all that it keeps in memory.
func (m Memory) Database() int64 { return 4 * m.MemTable() }

// RaftLog returns how many bytes each of so many Raft logs keeps in memory before it is trimmed.
func (m Memory) RaftLog(logs int) int {
	if m <= 0 {
		m = Available()
	}
	return int(min(max(int64(m)/16/int64(logs), 16<<10), 1<<20))
}
