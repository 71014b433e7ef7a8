package disk

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// A retained message is in the write-back cache, too, and so is a value that follows it in its
// transaction. The database then gets all of a second in one batch for each shard, and only the
// last message of a topic.

// maxCachedRetained is the size of the largest retained message, and value, that is cached.
const maxCachedRetained = 16 << 10

// cachedKey is a key of the database, whose value is that of a message, or else data.
type cachedKey struct {
	message *store.Message
	data    []byte
}

func (k cachedKey) size() int64 {
	if k.message != nil {
		return k.message.Size()
	}
	return int64(len(k.data))
}

// set reports whether it has cached a key. If not, the caller must write it.
func (c *cache) set(key []byte, to cachedKey) bool {
	c.drop(key)
	if c.limit == 0 || to.size() > maxCachedRetained {
		return false
	}
	sh := &c.shards[key[0]]
	if sh.keys == nil {
		sh.keys = make(map[string]cachedKey)
	}
	sh.keys[string(key)] = to
	c.bytes += cachedCost + to.size()
	return true
}

// drop forgets a key, so that it does not replace what the caller writes.
func (c *cache) drop(key []byte) {
	keys := c.shards[key[0]].keys
	if old, ok := keys[string(key)]; ok {
		delete(keys, string(key))
		c.bytes -= cachedCost + old.size()
	}
}

// retain executes Retain.
func (m *machine) retain(b *pebble.Batch, msg *store.Message) error {
	m.scratch[0] = retainedKey(m.scratch[0], msg.Topic)
	key := m.scratch[0]
	if len(msg.Payload) == 0 {
		m.cache.drop(key)
		return errors.Join(m.noteDeletion(key), b.Delete(key, nil))
	}
	if m.cache.set(key, cachedKey{message: msg}) {
		return nil
	}
	return m.writeKey(b, key, cachedKey{message: msg})
}

// putBesideRetained executes a Put that follows a Retain.
func (m *machine) putBesideRetained(b *pebble.Batch, c *store.Command) error {
	m.scratch[0] = valueKey(m.scratch[0], c.Shard(), c.Value.Table, c.Value.Key)
	value := cachedKey{data: c.Value.Data}
	if !m.cache.set(m.scratch[0], value) {
		return m.writeKey(b, m.scratch[0], value)
	}
	if !m.cache.hasTable(c.Value.Table) {
		m.cache.tables.Store(c.Value.Table, true)
	}
	return nil
}

// hasTable reports whether any value of a table has been cached. Any goroutine may call it.
func (c *cache) hasTable(table string) bool {
	_, has := c.tables.Load(table)
	return has
}

func (m *machine) writeKey(b *pebble.Batch, key []byte, k cachedKey) error {
	data := k.data
	if k.message != nil {
		m.scratch[1] = wire.AppendMessage(m.scratch[1][:0], k.message)
		data = m.scratch[1]
	}
	m.shrunk.added(key[0], int64(len(key)+len(data)))
	return b.Set(key, data, nil)
}

// writeKeys is writeBack for the keys of a shard. The memtable takes them fastest in their order.
func (m *machine) writeKeys(b *pebble.Batch, sh *cachedShard) (err error) {
	if len(sh.keys) == 0 {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(sh.keys)) {
		m.cache.bytes -= cachedCost + sh.keys[key].size()
		m.scratch[0] = append(m.scratch[0][:0], key...)
		err = cmp.Or(err, m.writeKey(b, m.scratch[0], sh.keys[key]))
	}
	sh.keys = nil
	return err
}

// refreshTable returns when the database has the values of a table as they were at the call.
func (s *Store) refreshTable(table string) error {
	if !s.machine.cache.hasTable(table) {
		return nil
	}
	return s.onCommitter(func(*group) error { return nil })
}
