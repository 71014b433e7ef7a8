package logset

import (
	"context"
	"strings"
)

// Exists reports whether any node may have a log whose id has a prefix, also a retired one. It is
// true if that cannot be found out.
func (s *Set) Exists(ctx context.Context, prefix string) bool {
	if !s.Clustered() {
		exists, err := s.existsHere(ctx, prefix)
		return exists || err != nil
	}
	ctx, cancel := context.WithTimeout(ctx, askPatience)
	defer cancel()
	found, err := s.presence.Send(ctx, prefix, "")
	if err != nil {
		return true
	}
	exists := len(found.Missing) > 0
	for _, node := range found.All {
		exists = exists || node.Value
	}
	return exists
}

// existsHere looks at the records, which a node also has while their shard is on its way to
// another owner.
func (s *Set) existsHere(_ context.Context, prefix string) (bool, error) {
	all, err := s.records()
	for id := range all {
		if strings.HasPrefix(id, prefix) {
			return true, nil
		}
	}
	return false, err
}
