package keyring

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/uniomq/unio/internal/lib/files"
)

// Cluster is what a Ring needs of the other nodes.
type Cluster interface {
	// KnowsMembers reports whether this node knows which other nodes there are.
	KnowsMembers() bool
	// ShareKeys gives keys to all other nodes. It returns an answer for each of them; nil if
	// it has given none.
	ShareKeys(ctx context.Context, keys []string) [][]string
}

// Seals reports whether secrets are to be sealed. A node that does not know the members yet seals
// nothing, because it cannot give the key to a majority.
func (k *Ring) Seals() bool {
	return k.File() != "" && (!k.Clustered.Load() || k.Cluster.KnowsMembers())
}

// Exchange gives the keys to the other nodes, and takes theirs. It returns those in the file, and
// whether most nodes have the first one.
func (k *Ring) Exchange(ctx context.Context) (stored []string, safe bool, err error) {
	stored, err = k.Add()
	if !k.Clustered.Load() || !k.Seals() {
		return stored, true, err
	}
	answers := k.Cluster.ShareKeys(ctx, stored)
	stored, err = k.Add(slices.Concat(answers...)...)
	have := 1
	for _, theirs := range answers {
		if len(stored) > 0 && slices.Contains(theirs, stored[0]) {
			have++
		}
	}
	return stored, 2*have > len(answers)+1, err
}

// Key returns the key to seal with, or "" if it is not the time for that. It makes the first one.
// The key is on the disks of most nodes, as the secret will be.
func (k *Ring) Key(ctx context.Context) (string, error) {
	if !k.Seals() {
		return "", nil
	}
	stored, safe, err := k.Exchange(ctx)
	if len(stored) == 0 && err == nil {
		stored, err = k.Add(rand.Text() + rand.Text())
		safe = false
	}
	if len(stored) > 0 && !safe {
		stored, safe, err = k.Exchange(ctx)
	}
	switch {
	case len(stored) == 0:
		return "", err
	case !safe:
		return "", fmt.Errorf("a majority of the nodes must be able to write the key to "+
			"flow_key_file: %w",
			files.ErrTooFew)
	}
	return stored[0], nil
}
