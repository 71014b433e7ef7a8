package auth

import "slices"

// A KeySkipper is a Backend that may have been given keys that it cannot use.
type KeySkipper interface {
	// SkippedKeys returns a report for each source of such keys.
	SkippedKeys() []string
}

// SkippedKeys returns the reports of all KeySkippers.
func (a *Authenticator) SkippedKeys() (all []string) {
	g := a.use()
	defer g.users.Done()
	for _, l := range g.Listeners {
		for _, b := range l.Chain {
			if s, ok := b.(KeySkipper); ok {
				all = append(all, s.SkippedKeys()...)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
