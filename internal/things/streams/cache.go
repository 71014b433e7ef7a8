package streams

import (
	"sync"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/s3"
)

const (
	// chunkSize is the number of bytes that are read from the store at once.
	chunkSize = 128 << 10
	// maxChunks is the number of chunks in the cache of a broker without memory_limit: 32 MiB.
	maxChunks = 256
	// minChunks is the number of chunks in the smallest cache.
	minChunks = 4
)

// chunkKey identifies a chunk. It has the tenant, so that nobody waits for another tenant's read.
type chunkKey struct {
	tenant string
	object s3.Object
	etag   string
	// index is the chunk's offset in the object, divided by chunkSize.
	index int64
}

// chunk is a part of an object that has been read, or is being read.
type chunk struct {
	// ready is closed when data and err are set.
	ready chan struct{}
	data  []byte
	err   error
	// lastUse is the value of cache.uses when the chunk was last requested. cache.mu guards it.
	lastUse uint64
}

// cache keeps the chunks that were last used. Devices that download the same file share its chunks,
// and a device that asks for small blocks does not cause a read for each.
type cache struct {
	// store has the objects.
	store *s3.Store

	// mu guards the following fields.
	mu     sync.Mutex
	chunks map[chunkKey]*chunk
	// limit is the highest number of chunks.
	limit int
	// uses counts the requests for chunks.
	uses uint64
}

func newCache(store *s3.Store) *cache {
	return &cache{store: store, chunks: make(map[chunkKey]*chunk), limit: maxChunks}
}

// setMemoryLimit lets the cache have 1/32 of memory_limit, which is 0 if there is none.
func (c *cache) setMemoryLimit(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = maxChunks
	if bytes > 0 {
		c.limit = int(min(max(bytes/32/chunkSize, minChunks), maxChunks))
	}
	c.evict()
}

// get returns a chunk of a file. The caller must not change it.
func (c *cache) get(call iot.Call, f *file, index int64) ([]byte, error) {
	key := chunkKey{call.Tenant, f.Object, f.ETag, index}
	ch, isNew := c.findOrAdd(key)
	if isNew {
		ch.data, ch.err = c.read(call, f, index)
		if ch.err != nil {
			c.remove(key, ch)
		}
		close(ch.ready)
	}
	select {
	case <-ch.ready:
		return ch.data, ch.err
	case <-call.Done():
		return nil, iot.Unavailable.Errorf("the S3 store is too slow: try again")
	}
}

// read reads a chunk from the store.
func (c *cache) read(call iot.Call, f *file, index int64) ([]byte, error) {
	part, err := c.store.Read(call, f.Object, f.ETag, index*chunkSize, chunkSize)
	if err == nil && part.Size != f.Size {
		return nil, s3.Changed.Errorf("%.200q has another size in the S3 store", f.Object)
	}
	return part.Data, err
}

// findOrAdd returns the chunk with a key. If it is new, the caller must read it.
func (c *cache) findOrAdd(key chunkKey) (_ *chunk, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ch, found := c.chunks[key]
	if !found {
		ch = &chunk{ready: make(chan struct{})}
		c.chunks[key] = ch
	}
	c.uses++
	ch.lastUse = c.uses
	c.evict()
	return ch, !found
}

// evict removes the chunks beyond the limit that were not used for the longest time. The caller
// holds mu.
func (c *cache) evict() {
	for len(c.chunks) > c.limit {
		var oldest chunkKey
		oldestUse := c.uses
		for key, ch := range c.chunks {
			if ch.lastUse <= oldestUse {
				oldest = key
				oldestUse = ch.lastUse
			}
		}
		delete(c.chunks, oldest)
	}
}

// remove removes a chunk, unless another one has taken its place.
func (c *cache) remove(key chunkKey, ch *chunk) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.chunks[key] == ch {
		delete(c.chunks, key)
	}
}
