package disk

import (
	"bytes"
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
	m.cache.shards[c.Shard()].noteValue(m.scratch[0][headSize:])
	return nil
}

// noteValue shortens valuePrefix until a key begins with it.
func (sh *cachedShard) noteValue(key []byte) {
	common := key
	if old := sh.valuePrefix.Load(); old != nil {
		common = *old
		if bytes.HasPrefix(key, common) {
			return
		}
		for !bytes.HasPrefix(key, common) {
			common = common[:len(common)-1]
		}
	}
	sh.valuePrefix.Store(new(bytes.Clone(common)))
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

// refreshValues returns when the database has those values of some shards whose keys have a prefix,
// as they were at the call.
func (s *Store) refreshValues(shards store.ShardSet, table, prefix string) error {
	var wanted []byte
	for n := range shards.All {
		cached := s.machine.cache.shards[n].valuePrefix.Load()
		if cached == nil {
			continue
		}
		if wanted == nil {
			wanted = valueKey(nil, n, table, prefix)[headSize:]
		}
		if !bytes.HasPrefix(wanted, *cached) && !bytes.HasPrefix(*cached, wanted) {
			continue
		}
		if err := s.refresh(n); err != nil {
			return err
		}
	}
	return nil
}
