package sink

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/uniomq/unio/internal/lib/jsondepth"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// Limits bound what a target can make a connector hold or do.
type Limits struct {
	OfTenant bool
	// Response is the base of the readlimit.Budget of each connection, in bytes.
	Response int64
	// Iterations is how many iterations of SCRAM a server may ask for.
	Iterations int
}

// TenantSends is how many Sends a tenant's connector runs at once, and so how many connections it
// needs. It is the number of workers that an action of a tenant has.
const TenantSends = 4

// LimitsOf returns the Limits of a connector.
func LimitsOf(t Table) Limits {
	if t.Reach().OfTenant {
		return Limits{OfTenant: true, Response: 64 << 10, Iterations: 100_000}
	}
	return Limits{Response: readlimit.Default, Iterations: readlimit.MaxIterations}
}

// Connections returns the size of a pool that has most connections for the broker's connectors.
func (l Limits) Connections(most int) int {
	if l.OfTenant {
		return TenantSends
	}
	return most
}

// Slots has an element for each Send that runs. nil sets no limit.
type Slots chan struct{}

// NewSlots returns the Slots for a connector without a pool of limited size.
func (l Limits) NewSlots() Slots {
	if l.OfTenant {
		return make(Slots, TenantSends)
	}
	return nil
}

// Acquire waits for a slot, or until ctx ends. The caller calls Release unless there is an error.
func (s Slots) Acquire(ctx context.Context) error {
	if s == nil {
		return nil
	}
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Release frees a slot.
func (s Slots) Release() {
	if s != nil {
		<-s
	}
}

// DecodeJSON is json.Unmarshal for a response. It refuses one that has far more values than
// expected, or is nested too deeply: a value of two bytes may need a hundred once it is decoded.
func DecodeJSON(response []byte, expectedValues int, to any) error {
	const spareValues, maxDepth = 4096, 128
	if most := expectedValues + spareValues; bytes.Count(response, []byte(",")) > most {
		return fmt.Errorf("%w: the limit is %d values", readlimit.ErrTooLarge, most)
	}
	if err := jsondepth.Check(response, maxDepth); err != nil {
		return err
	}
	return json.Unmarshal(response, to)
}
