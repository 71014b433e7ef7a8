package admin

import (
	"fmt"
	"net/http"
	"path"
	"time"
)

// readyPatience is for how long after the begin of a start /readyz waits for its end.
const readyPatience = time.Second

// starting answers requests until the server has started.
type starting struct {
	began    time.Time
	patience time.Duration
	why      func() error
	// needsOperator reports whether the start may last until an operator removes a node.
	needsOperator func() bool
	over          chan struct{}
}

// Starting begins to accept connections, while the other parts start. Until started is called,
// /healthz succeeds, and other requests wait. From patience after this call on, they fail with the
// result of why instead. With a patience of 0, only /readyz does so. While needsOperator
// reports true, nodes can be listed and removed.
func (p *Part) Starting(
	patience time.Duration, why func() error, needsOperator func() bool,
) (started func()) {
	s := &starting{time.Now(), patience, why, needsOperator, make(chan struct{})}
	p.starting = s
	p.listening.Accept()
	return func() { close(s.over) }
}

// admits reports whether a request lists or removes nodes, and the start may be waiting for that.
func (s *starting) admits(r *http.Request) bool {
	const nodes = prefix + "/nodes"
	lists := r.Method == http.MethodGet && r.URL.Path == nodes
	removes := r.Method == http.MethodDelete && path.Dir(r.URL.Path) == nodes
	return (lists || removes) && s.needsOperator()
}

// answers reports whether it has dealt with a request. Otherwise the server must do that.
func (s *starting) answers(w http.ResponseWriter, r *http.Request, closed <-chan struct{}) bool {
	select {
	case <-s.over:
		return false
	default:
	}
	patience := s.patience
	switch r.URL.Path {
	case "/healthz":
		fmt.Fprintln(w, "ok")
		return true
	case "/readyz":
		patience = readyPatience
	}
	var late <-chan time.Time
	if patience > 0 {
		late = time.After(time.Until(s.began.Add(patience)))
	}
	select {
	case <-s.over:
		return false
	case <-late:
	case <-closed:
	case <-r.Context().Done():
	}
	if s.admits(r) {
		return false
	}
	w.Header().Set("Retry-After", "1")
	if why := s.why().Error(); r.URL.Path == "/readyz" {
		http.Error(w, why, http.StatusServiceUnavailable)
	} else {
		NewProblem(http.StatusServiceUnavailable, "starting", why).Write(w)
	}
	return true
}
