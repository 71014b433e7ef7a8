package flow

import "sync/atomic"

// environment is what all parts of Flows read. Only Flows changes it.
type environment struct {
	o       Options
	current atomic.Pointer[inForce]
	// These do not change after the start.
	clustered bool // The broker is in a cluster.
	presence  bool // Clients get the events about connections.
}

// inForce is everything that runs. It is never changed, but replaced.
type inForce struct {
	file       *source
	base       *source // the file, with the schemas of the API
	broken     []error // about schemas and validations of the API
	hosts      allowedHosts
	managed    *managed
	flows      map[string]*running
	runners    map[string]*runner // by the ids of their mailboxes
	validators []*validator
	wanted     *wanted
	things     bool // the option; it cannot change after the start

	sparkplugAware bool  // The plugin keeps the certificates of births up to date.
	maxPayload     int   // This is the limit for what a source publishes, in bytes.
	memory         int64 // This is memory_limit, or what stands in for it.

	bounds        tenantBounds
	tenantActions map[string]int64 // how many actions the flows of each tenant have
	// unrecorded has the crashes that this node has found, and that made does not have yet.
	unrecorded map[string][]int64
}

// find returns a flow that runs.
func (s *environment) find(name string) (*running, error) {
	switch f := s.current.Load().flows[name]; {
	case f == nil:
		return nil, ErrUnknown
	case f.problem != nil:
		return nil, Mistake{f.problem}
	default:
		return f, nil
	}
}
