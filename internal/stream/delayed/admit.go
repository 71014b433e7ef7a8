package delayed

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/mqtt"
)

// admissions are messages that a node has admitted.
type admissions struct {
	usages
	// sizeByKey has the size of the newest message with each key.
	sizeByKey map[keyHash]int64
}

// A demand is what a message needs of the limits.
type demand struct {
	tenant string
	// tenantLimit is the value of the tenant's limit delayed.
	tenantLimit int
	// messages and bytes are what the message adds. They are lower if it replaces another.
	messages int
	bytes    int64
	// mayReplace is set for a message with a key on a node that does not own the log, and so does
	// not know the keys. It may exceed the limits by about a third, so replacing works at a limit.
	mayReplace bool
}

// demandOf returns the demand of a message that replaces none. tenant may be nil.
func (m *Messages) demandOf(tenant *broker.Tenant, size int64) demand {
	d := demand{messages: 1, bytes: size}
	if tenant != nil {
		d.tenant, d.tenantLimit = tenant.Name, m.o.Limit(tenant)
	}
	return d
}

// replace subtracts the message that is replaced from the demand.
func (d *demand) replace(size int64) { d.messages, d.bytes = 0, d.bytes-size }

// check returns an error if a message needs more of something that has reached its limit. The sum
// of some usages is in use.
func (s *settings) check(d demand, inUse ...*usages) error {
	var all, own usage
	for _, u := range inUse {
		all.Messages += u.All.Messages
		all.Bytes += u.All.Bytes
		own.Messages += u.Tenants[d.tenant].Messages
		own.Bytes += u.Tenants[d.tenant].Bytes
	}
	if d.mayReplace {
		all, own = all.lessened(), own.lessened()
	}
	// A tenant has the same share of the bytes as of the messages.
	ownBytes := int64(float64(s.MaxBytes) * float64(d.tenantLimit) / float64(s.MaxMessages))
	switch {
	case d.tenant != "" && d.messages > 0 && own.Messages >= d.tenantLimit:
		return full("too many delayed messages (limit delayed=%d per=tenant)", int64(d.tenantLimit))
	case d.tenant != "" && d.bytes > 0 && own.Bytes >= ownBytes:
		return full("the tenant's delayed messages have reached their %d bytes", ownBytes)
	case d.messages > 0 && all.Messages >= s.MaxMessages:
		return full("too many delayed messages (max_delayed_messages %d)", int64(s.MaxMessages))
	case d.bytes > 0 && all.Bytes >= s.MaxBytes:
		return full("too many bytes of delayed messages (max_delayed_bytes %d)", s.MaxBytes)
	}
	return nil
}

// lessened returns what a usage counts as for a message that may replace another.
func (u usage) lessened() usage {
	return usage{Messages: max(u.Messages-1, 0) * 3 / 4, Bytes: u.Bytes * 3 / 4}
}

func full(format string, limit int64) error {
	return fmt.Errorf(format+": %w", limit, mqtt.QuotaExceeded)
}

// admit implements broker.DelayOptions.Admit.
func (m *Messages) admit(r broker.DelayRequest) error {
	if r.Cancels {
		return nil
	}
	d, key := m.demandOf(r.Tenant, r.Size), hashKey(r.Topic, r.Key)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.checkRoom(&d, r, key); err != nil {
		m.outcomes[refused].Add(1)
		r.Tenant.Add(broker.UseRefusals, 1)
		if d.tenant != "" && d.tenantLimit == 0 { // Waiting for room would not help.
			return err
		}
		return &resources.NoRoomError{Err: err, Lasts: func() bool { return m.lacksRoom(r) }}
	}
	m.pending.add(d.tenant, d.messages, max(d.bytes, 0))
	if r.Key != "" {
		if m.pending.sizeByKey == nil {
			m.pending.sizeByKey = make(map[keyHash]int64)
		}
		m.pending.sizeByKey[key] = r.Size
	}
	return nil
}

// lacksRoom reports whether a message would exceed a limit now.
func (m *Messages) lacksRoom(r broker.DelayRequest) bool {
	d := m.demandOf(r.Tenant, r.Size)
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.checkRoom(&d, r, hashKey(r.Topic, r.Key)) != nil
}

// checkRoom subtracts the message with the same key from a demand, and returns an error if the rest
// exceeds a limit. The caller holds m.mu.
func (m *Messages) checkRoom(d *demand, r broker.DelayRequest, key keyHash) error {
	d.mayReplace = r.Key != "" && m.schedule == nil
	known := &m.reported
	var old *entry
	if m.schedule != nil {
		known, old = &m.schedule.table.usages, m.schedule.table.byKey[key]
	}
	if size, ok := m.pending.sizeByKey[key]; ok {
		d.replace(size)
	} else if old != nil {
		d.replace(old.size)
	}
	return m.settings.Load().check(*d, known, &m.pending.usages)
}

// refreshUsage is called once a second. It forgets what this node has admitted, because the owner
// has those messages by now, unless the broker has refused them after all.
func (m *Messages) refreshUsage() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	reported, err := ask(ctx, m.askUsage, struct{}{})
	if err != nil {
		return // What is admitted meanwhile stays in pending, so the limits still hold.
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reported, m.pending = reported, admissions{}
}

// usageHere returns what waits in the log, or nothing unless this node has it open.
func (m *Messages) usageHere() usages {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.schedule == nil {
		return usages{}
	}
	t := m.schedule.table
	return usages{t.All, maps.Clone(t.Tenants)}
}

// StoredByTenant returns the bytes of each tenant that wait on this node.
func (m *Messages) StoredByTenant() map[string]int64 {
	all := make(map[string]int64)
	for name, u := range m.usageHere().Tenants {
		all[name] = u.Bytes
	}
	return all
}
