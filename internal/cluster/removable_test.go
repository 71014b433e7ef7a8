package cluster

import (
	"errors"
	"testing"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/files"
)

// threeNodes returns a result of Nodes. The nodes are called a, b and c, and have the IDs
// from 1 on.
func threeNodes(answers [3]*About) (all []Node) {
	for i, a := range answers {
		m := replica.Member{ID: uint64(i + 1), Name: string(rune('a' + i))}
		all = append(all, Node{Member: m, About: a})
	}
	return all
}

func TestOnlyANodeThatNobodyHearsIsLost(t *testing.T) {
	hears := &About{Linked: []uint64{3}}
	for name, c := range map[string]struct {
		answers [3]*About
		want    error
	}{
		"lost":               {[3]*About{{}, {}, nil}, nil},
		"stalled":            {[3]*About{hears, hears, {State: Stalled}}, nil},
		"running":            {[3]*About{hears, hears, {State: Serving}}, errRunning},
		"behind a slow link": {[3]*About{hears, hears, nil}, errStillLinked},
		"behind a cut link":  {[3]*About{{}, hears, nil}, errStillLinked},
		"asked in isolation": {[3]*About{{}, nil, nil}, files.ErrTooFew},
	} {
		all := threeNodes(c.answers)
		if err := checkRemovable(&all[2].Member, all); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
