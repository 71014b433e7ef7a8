package flow

import (
	"crypto/sha256"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"sync"
)

// A tenant chooses what it costs to compile its flow. So that happens before the locks of all flows
// are taken, and the result waits in a cache until the flow starts. A flow is compiled again only
// if its inputs have changed.

type digest = [sha256.Size]byte

// inputsOf returns a digest of all that the compiled flow of a tenant depends on.
func (m *managed) inputsOf(flow string, hosts allowedHosts) digest {
	return m.digestOf(flow, hosts.tenants)
}

// inputsOfOwn is made.inputsOf for a flow of the broker itself, which also depends on the file and
// on schemas.
func (now *inForce) inputsOfOwn(flow string) digest {
	m := now.managed
	return m.digestOf(flow, now.hosts.broker, now.base.sum[:], m.schemasIn(m.Flows[flow]))
}

// hasSettingOf reports whether the inputs of all flows are as before, apart from their own
// definitions. Then those that are unchanged need no digest.
func (now *inForce) hasSettingOf(old *inForce) bool {
	setting := func(of *inForce) []any {
		m := of.managed
		return []any{
			of.base.sum, of.hosts.broker, of.hosts.tenants,
			m.Connectors, m.Sealed, m.Schemas, m.TopicRules,
		}
	}
	return now.file == old.file && reflect.DeepEqual(setting(now), setting(old))
}

// runsAsManaged reports whether a flow runs, and has this definition of an operator.
func (now *inForce) runsAsManaged(name string, d Definition) bool {
	f := now.flows[name]
	return f != nil && f.problem == nil && reflect.DeepEqual(f.definition, &d)
}

// digestOf returns a digest of a flow, its connectors, and some further inputs.
func (m *managed) digestOf(flow string, inputs ...any) digest {
	d := m.Flows[flow]
	inputs = append(inputs, d, m.TopicRules[flow].Connectors)
	for _, action := range append(slices.Clip(d.Actions), d.ErrorAction) {
		name := Qualified(ownerOf(flow), textOf(action, "connector"))
		_, isSealed := m.Sealed[name]
		isLocked := isSealed && m.Connectors[name] == nil
		inputs = append(inputs, m.Connectors[name], isLocked)
	}
	text, _ := json.Marshal(inputs) // They have come from JSON.
	return sha256.Sum256(text)
}

// compiledFlow is the result of compiling the flow of a tenant.
type compiledFlow struct {
	inputs   digest
	maxBytes int64   // the limit with which it was compiled
	from     *source // nil with an error
	err      error
}

// standsFor reports whether compiling some inputs with a limit would have this result.
func (c *compiledFlow) standsFor(inputs digest, maxBytes int64) bool {
	if c == nil || c.inputs != inputs {
		return false
	}
	if c.err != nil {
		return c.maxBytes == maxBytes
	}
	return maxBytes == 0 || c.from.compiledBytes <= maxBytes
}

// close closes the connectors. c may be nil.
func (c *compiledFlow) close() {
	if c != nil && c.from != nil {
		c.from.Close()
	}
}

// compiledFlows has the flows that were compiled and have not started, by their qualified names.
type compiledFlows struct {
	mu     sync.Mutex
	byName map[string]*compiledFlow
}

// swap replaces the entry of a flow, and returns the one before. Both may be nil.
func (c *compiledFlows) swap(name string, next *compiledFlow) *compiledFlow {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.byName[name]
	if next == nil {
		delete(c.byName, name)
		return before
	}
	if c.byName == nil {
		c.byName = make(map[string]*compiledFlow)
	}
	c.byName[name] = next
	return before
}

// discard closes the flows of a tenant.
func (c *compiledFlows) discard(tenant string) {
	c.mu.Lock()
	names := namesOf(tenant, c.byName)
	c.mu.Unlock()
	for _, name := range names {
		c.swap(name, nil).close()
	}
}

// compiler compiles managed flows, and keeps the result until the flow starts.
type compiler struct {
	*environment

	compiled compiledFlows
}

// takeCompiled removes the flow of a tenant from the cache, or compiles it. The caller owns it.
func (s *compiler) takeCompiled(
	m *managed, name string, hosts allowedHosts, maxBytes int64,
) *compiledFlow {
	inputs := m.inputsOf(name, hosts)
	cached := s.compiled.swap(name, nil)
	if cached.standsFor(inputs, maxBytes) {
		return cached
	}
	cached.close()
	from, err := s.compile(m, name, s.current.Load().base, hosts, maxBytes)
	if err != nil {
		from = nil
	}
	return &compiledFlow{inputs: inputs, maxBytes: maxBytes, from: from, err: err}
}

// borrow returns a compiled flow for a check. The caller calls release unless there is an error.
// The result for a tenant's flow then stays in the cache, also an error.
func (s *compiler) borrow(
	m *managed, name string, file *source, maxBytes int64,
) (from *source, release func(), err error) {
	if ownerOf(name) == "" {
		from, err = s.compile(m, name, file, allowedHosts{}, 0)
		return from, func() { from.Close() }, err
	}
	c := s.takeCompiled(m, name, s.current.Load().hosts, maxBytes)
	release = func() { s.compiled.swap(name, c).close() }
	if c.err != nil {
		release()
	}
	return c.from, release, c.err
}

// compileAhead fills the cache with the flows of tenants that are new or changed in a Document.
func (s *compiler) compileAhead(m *managed) {
	now := s.current.Load()
	if now.flows == nil { // The flows have not started.
		return
	}
	for _, name := range namesOf(allTenants, m.Flows) {
		if f := now.flows[name]; f == nil || f.inputs != m.inputsOf(name, now.hosts) {
			s.compiled.swap(name, s.takeCompiled(m, name, now.hosts, 0)).close()
		}
	}
}

// draft returns a copy of the flows and connectors, to try a change on.
func (m *managed) draft() *managed {
	next := newManaged()
	maps.Copy(next.Flows, m.Flows)
	maps.Copy(next.Connectors, m.Connectors)
	maps.Copy(next.Sealed, m.Sealed)
	maps.Copy(next.TopicRules, m.TopicRules)
	return next
}

// compile is managed.compile for a flow that this broker is to run.
func (s *compiler) compile(
	m *managed, name string, file *source, hosts allowedHosts, maxBytes int64,
) (*source, error) {
	from, err := m.compile(name, file, hosts, maxBytes)
	if err != nil {
		return nil, err
	}
	if err := s.checkShadows(from, s.current.Load().things); err != nil {
		from.Close()
		return nil, Mistake{err}
	}
	return from, nil
}
