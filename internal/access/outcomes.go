package access

import (
	"sync"

	"github.com/uniomq/unio/internal/access/auth"
)

// outcomes counts what backends have decided about clients.
type outcomes struct {
	mu sync.Mutex
	n  map[outcome]int64
}

type outcome struct{ backend, result string }

// add counts a decision for the backend that has made it.
func (o *outcomes) add(d *auth.Decision) {
	by := outcome{backend: "none", result: "accepted"} // as allow_anonymous says
	if n := len(d.Said); n > 0 && d.Said[n-1].Backend != "" {
		by.backend = d.Said[n-1].Backend
	}
	switch {
	case d.Allowed:
	case d.Failed():
		by.result = "unavailable"
	default:
		by.result = "refused"
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.n == nil {
		o.n = make(map[outcome]int64)
	}
	o.n[by]++
}

// Authentications calls fn for each backend that has decided something, and for each outcome:
// accepted, refused, or unavailable if it could not decide. The backend is "none" for clients that
// need none, "ban" for those that are banned, and "chain" if no backend knows the client.
func (a *Access) Authentications(fn func(n int64, backend, outcome string)) {
	a.outcomes.mu.Lock()
	defer a.outcomes.mu.Unlock()
	for by, n := range a.outcomes.n {
		fn(n, by.backend, by.result)
	}
}
