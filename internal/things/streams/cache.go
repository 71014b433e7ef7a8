package streams

import (
	"context"
	"sync"

	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/lru"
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
	// maxTenantReads is the number of chunks that are read for one tenant at a time.
	maxTenantReads = 8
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
}

// cache keeps the chunks that were last used. Devices that download the same file share its chunks,
// and a device that asks for small blocks does not cause a read for each.
type cache struct {
	// store has the objects.
	store *s3.Store
	// readSlots bounds the reads of each tenant, which may outlast the requests that began them.
	readSlots fairpool.Slots
	// lifetime is the context of the reads, and stop ends it.
	lifetime context.Context
	stop     context.CancelFunc
	// reads waits for the goroutines that read.
	reads sync.WaitGroup

	// mu guards the following fields.
	mu sync.Mutex
	// chunks have been read, and pending are being read.
	chunks  lru.Cache[chunkKey, *chunk]
	pending map[chunkKey]*chunk
	// limit is the highest number of chunks.
	limit int
}

func newCache(store *s3.Store) *cache {
	c := &cache{store: store, limit: maxChunks, pending: make(map[chunkKey]*chunk)}
	c.readSlots.SetLimits(0, maxTenantReads)
	c.lifetime, c.stop = context.WithCancel(context.Background())
	return c
}

// close ends the reads, and waits for them.
func (c *cache) close() {
	c.mu.Lock()
	c.stop()
	c.mu.Unlock()
	c.reads.Wait()
}

// setMemoryLimit lets the cache have 1/32 of memory_limit, which is 0 if there is none.
func (c *cache) setMemoryLimit(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = maxChunks
	if bytes > 0 {
		c.limit = int(min(max(bytes/32/chunkSize, minChunks), maxChunks))
	}
	c.chunks.Trim(c.limit)
}

var errSlowStore = iot.Unavailable.Errorf("the S3 store is slow: ask again")

// get returns a chunk of a file. The caller must not change it. If call ends first, the read goes
// on, so that the device finds the chunk when it asks again.
func (c *cache) get(call iot.Call, f *file, index int64) ([]byte, error) {
	key := chunkKey{call.Tenant, f.Object, f.ETag, index}
	c.mu.Lock()
	ch, isRead := c.find(key)
	c.mu.Unlock()
	if isRead {
		return ch.data, nil
	}
	if ch == nil {
		if c.readSlots.Acquire(call, call.Tenant) != nil {
			return nil, errSlowStore
		}
		ch = c.startRead(key, f.Size)
	}
	select {
	case <-ch.ready:
		return ch.data, ch.err
	case <-call.Done():
		return nil, errSlowStore
	}
}

// find returns the chunk with a key, or nil. The caller holds mu.
func (c *cache) find(key chunkKey) (_ *chunk, isRead bool) {
	ch, isRead := c.chunks.Get(key)
	if !isRead {
		return c.pending[key], false
	}
	return ch, true
}

// startRead begins to read a chunk of a file with some bytes, unless another request has done so
// meanwhile. It takes over the caller's slot of readSlots.
func (c *cache) startRead(key chunkKey, fileSize int64) *chunk {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ch, _ := c.find(key); ch != nil {
		c.readSlots.Release(key.tenant)
		return ch
	}
	ch := &chunk{ready: make(chan struct{})}
	if c.lifetime.Err() != nil {
		c.readSlots.Release(key.tenant)
		ch.err = iot.Unavailable.Errorf("the broker is stopping")
		close(ch.ready)
		return ch
	}
	c.pending[key] = ch
	c.reads.Go(func() {
		defer c.readSlots.Release(key.tenant)
		ch.data, ch.err = c.read(key, fileSize)
		c.finishRead(key, ch)
	})
	return ch
}

// read reads a chunk from the store.
func (c *cache) read(key chunkKey, fileSize int64) ([]byte, error) {
	call := iot.Call{Context: c.lifetime, Tenant: key.tenant}
	part, err := c.store.Read(call, key.object, key.etag, key.index*chunkSize, chunkSize)
	if err == nil && part.Size != fileSize {
		return nil, s3.Changed.Errorf("%.200q has another size in the S3 store", key.object)
	}
	return part.Data, err
}

// finishRead keeps a chunk unless its read has failed, and wakes the requests that wait for it.
func (c *cache) finishRead(key chunkKey, ch *chunk) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pending, key)
	if ch.err == nil {
		c.chunks.Put(key, ch, c.limit)
	}
	close(ch.ready)
}
