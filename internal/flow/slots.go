package flow

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/value"
)

// workerSlots limit how many messages cause work at once. All work begins with a brief budget. If
// that is not enough, it waits for a slot for long work, and begins again. So nobody waits while it
// holds the memory of values.
type workerSlots struct {
	// long has a key for the actions of each tenant, and one for its clients, whose messages are
	// validated. The broker counts as the tenant "".
	long fairpool.Slots
	// ofTenants has the slots that the actions of a tenant need for all work, also brief one.
	ofTenants fairpool.Slots
	// tenantBytes is the value.Budget.ByteLimit of a tenant's action.
	tenantBytes atomic.Int64
	// budgets is charged for the CPU time of tenants. It may be nil.
	budgets *metering.Accounts
}

func newWorkerSlots() *workerSlots {
	s := new(workerSlots)
	s.resize(0)
	return s
}

// resize makes a slot for every other core, as far as the work fits into a quarter of memory_limit,
// and that of a tenant into a sixteenth. There is at least one.
func (s *workerSlots) resize(memoryLimit int64) {
	long := int64(cores.Count() / 2)
	perTenant, tenantBytes := long, int64(0)
	if memoryLimit > 0 {
		long = min(long, memoryLimit/4/value.MaxBytes)
		tenantBytes = min(max(memoryLimit/32, value.BriefBytes), value.MaxBytes)
		perTenant = min(perTenant, memoryLimit/16/tenantBytes)
	}
	s.long.SetLimits(int(max(long, 1)), 0)
	s.ofTenants.SetLimits(0, int(max(perTenant, 1)))
	s.tenantBytes.Store(tenantBytes)
}

// clientsOf returns the key in workerSlots.long for the clients of a tenant, or of "".
func clientsOf(tenant string) string { return "clients/" + tenant }

// evaluate calls work for a tenant or for "", once or twice. work must fill m anew each time. A
// panic is an error. The error is value.ErrStopped if ctx ends before there is a slot.
func (s *workerSlots) evaluate(
	ctx context.Context, tenant string, m *lang.Message, work func() error,
) error {
	budget := value.Budget{Stop: ctx.Done()}
	if tenant != "" {
		if s.ofTenants.Acquire(ctx, tenant) != nil {
			return value.ErrStopped
		}
		defer s.ofTenants.Release(tenant)
		defer func() { *m = lang.Message{} }() // It keeps no memory without a slot.
		budget.ByteLimit = s.tenantBytes.Load()
		// The wait for the budget comes before the shared slot for long work, and only the work is
		// charged.
		if s.budgets.AwaitBudget(ctx, tenant) != nil {
			return value.ErrStopped
		}
		uncharged := work
		work = func() error {
			defer s.budgets.BeginWork(tenant).End()
			return uncharged()
		}
	}
	if done, err := briefly(m, work); done {
		return err
	}
	if s.long.Acquire(ctx, tenant) != nil {
		return value.ErrStopped
	}
	defer s.long.Release(tenant)
	return fully(m, budget, work)
}

// briefly calls work with a brief budget, and reports whether that was enough.
func briefly(m *lang.Message, work func() error) (done bool, err error) {
	m.Budget.Brief = true
	if err = contained(work); err != nil && errors.Is(err, value.ErrBrief) {
		*m = lang.Message{}
		return false, err
	}
	return true, err
}

// fully calls work with a budget that is not brief. After that m keeps none of the memory.
func fully(m *lang.Message, budget value.Budget, work func() error) error {
	m.Budget = budget
	err := contained(work)
	*m = lang.Message{}
	return err
}

func contained(work func() error) (err error) {
	defer value.Contain(&err)
	return work()
}
