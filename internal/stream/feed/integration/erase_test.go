package integration

import (
	"fmt"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/stream/api"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// erase goes through an erasure or its preview, and returns the number of its messages.
func (s *site) erase(path, filter string) (messages int64, _ error) {
	for in := (api.ErasureRequest{Filter: filter}); ; {
		var page api.Erasure
		if err := s.try("POST "+path, in, &page); err != nil {
			return messages, err
		}
		for _, h := range page.Holders {
			messages += h.Messages
			if h.Error != "" {
				return messages, fmt.Errorf("%s: %s", h.Name, h.Error)
			}
		}
		in.Cursor = page.Cursor
		if in.Cursor == "" {
			return messages, nil
		}
	}
}

func TestErasedMessagesStayErasedAfterAFailover(t *testing.T) {
	t.Parallel()
	members := nodetest.NewCluster(t)
	var nodes []*site
	for range 3 {
		s := newSite(t, "[stream.h]\nfilters = [\"#\"]\nkeep = 100\n")
		members.Add(t, s.config)
		s.start()
		nodes = append(nodes, s)
	}
	nodetest.AwaitCopies(t, nodes[0].Admin, len(nodes))
	testenv.Until(t, "the history is open", func() bool {
		var status struct{ Problem string }
		return nodes[0].try("GET /streams/h", nil, &status) == nil && status.Problem == ""
	})
	publisher := nodes[0].connect(clean("publisher"))
	publishNumbers(t, publisher, "secret", 1, 10)
	publishNumbers(t, publisher, "a", 1, 10)
	publishNumbers(t, publisher, "secret", 11, 20)
	expect := func(s *site, path string, want int64) {
		t.Helper()
		testenv.Eventually(t, func() error {
			got, err := s.erase(path, "secret")
			if err == nil && got != want {
				return fmt.Errorf("%s has %d messages, want %d", path, got, want)
			}
			return err
		})
	}
	log := store.KeyIn(store.ShardOf("h/0")%64, "$service/log/stream/h/0/0-of-1/")
	owner := -1
	testenv.Until(t, "the history has an owner", func() bool {
		owner = slices.IndexFunc(nodes, func(s *site) bool { return s.owns(log) })
		return owner >= 0
	})
	other, third := nodes[(owner+1)%3], nodes[(owner+2)%3]
	expect(other, "/erasures/preview", 20)
	expect(other, "/erasures", 20)
	nodes[owner].stop()

	expect(third, "/erasures/preview", 0)
	for i, s := range []*site{other, third} {
		reader := s.connect(clean(fmt.Sprint("reader", i)))
		reader.Subscribe("$history/100/#", 1)
		expectNumbers(t, reader, "a", 1, 10+i)
		publishNumbers(t, s.connect(clean("publisher")), "a", 11+i, 11+i)
		expectNumbers(t, reader, "a", 11+i, 11+i)
	}
}
