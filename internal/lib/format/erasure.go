package format

import "crypto/rand"

// ErasureTable has one value for each shard in which an operator has erased messages. Each erasure
// changes it, which tells the next backup to compact the store first. Nobody decodes the values.
const (
	ErasureTable = "erasures"
	Erasure      = Version(1)
)

// NewErasure returns a value for ErasureTable that differs from all earlier ones.
func NewErasure() []byte { return Erasure.Add([]byte(`{"id":"` + rand.Text() + `"}`)) }
