//go:build e2e

package integration_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	streams "github.com/uniomq/unio/internal/stream/api"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// checkStream returns an error unless the stream s has the numbers below n once each, in order
// within each topic.
func (m *machine) checkStream(n int, query url.Values) error {
	text, err := m.admin.Open(m.t.Context(), "GET", "/streams/s/messages", query, nil)
	if err != nil {
		return err
	}
	defer text.Close()
	next, decoder := []int{0, 1, 2, 3, 4, 5, 6, 7}, json.NewDecoder(text)
	for count := 0; ; count++ {
		var l streams.Line
		if err := decoder.Decode(&l); err == io.EOF && count == n {
			return nil
		} else if err != nil {
			return fmt.Errorf("after %d of %d messages: %w", count, n, err)
		}
		topic := l.Topic[len("t/")] - '0'
		if l.Payload != fmt.Sprint(next[topic]) {
			return fmt.Errorf("got %s, want %d", l.Payload, next[topic])
		}
		next[topic] += len(next)
	}
}

// expectBuckets expects that the buckets of eight topics count n messages.
func (m *machine) expectBuckets(n int) {
	m.t.Helper()
	var got streams.TopicBuckets
	err := m.admin.Do(m.t.Context(), "GET", "/buckets", url.Values{"filter": {"t/+"}}, nil, &got)
	count := int64(0)
	for _, series := range got.Series {
		for _, inBucket := range series.Count {
			count += inBucket
		}
	}
	if err != nil || got.Partial || len(got.Series) != 8 || count != int64(n) {
		m.t.Errorf("after %d messages the buckets are %+v, %v", n, got, err)
	}
}

func TestAStreamIsReadAtEachNodeAndOutlivesOne(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	balance(a, b, c)
	a.do("PUT", "/streams/s", map[string]any{
		"filters": []string{"t/#", "+/1"}, "partitions": 4, "keep": 50,
	}, nil)
	n := 0
	publish := func(qos byte, all ...*machine) {
		for _, m := range all {
			client := m.guest(fmt.Sprint("p", n))
			for range 16 {
				got := client.Publish(fmt.Sprint("t/", n%8), fmt.Sprint(n), qos)
				if got != mqtt.Success {
					t.Fatalf("message %d: %v", n, got)
				}
				n++
			}
			testenv.Eventually(t, func() error { return m.checkStream(n, nil) })
		}
	}
	publish(1, a, b, c)
	publish(0, a, b, c)
	publish(2, a, b, c)
	for _, m := range []*machine{a, b, c} {
		m.expectBuckets(n)
	}
	c.stop()
	publish(1, a, b)
	a.expectBuckets(n)
	for _, query := range []url.Values{
		{"per_topic": {"50"}}, {"from": {"-1h"}}, {"last": {"1000"}},
	} {
		if err := b.checkStream(n, query); err != nil {
			t.Errorf("%v: %v", query, err)
		}
	}
	var shown streams.Stream
	b.do("GET", "/streams/s", nil, &shown)
	if shown.Messages != int64(n) || shown.Topics != 8 || shown.Problem != "" {
		t.Errorf("after %d messages the stream is %+v", n, shown)
	}

	b.do("DELETE", "/streams/s", nil, nil)
	c.start()
	testenv.Eventually(t, func() error {
		var list struct{ Items []json.RawMessage }
		if err := c.try("GET", "/streams", nil, &list); err != nil || len(list.Items) == 0 {
			return err
		}
		return fmt.Errorf("the node that was away still has %s", list.Items)
	})
}

func TestAStreamOfAFileIsRetiredOnlyWhenNoNodeDefinesIt(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "", "")
	all := []*machine{a, newMachine(t, a.address(), ""), newMachine(t, a.address(), "")}
	const table = "[stream.s]\nfilters = ['t/#']\n"
	for _, m := range all {
		m.lines = []string{"flow_file " + testenv.WriteFile(t, filepath.Join(m.dir, "flows"), table)}
		m.start()
	}
	define := func(m *machine, text string) {
		testenv.WriteFile(t, filepath.Join(m.dir, "flows"), text)
		if err := m.Reload(m.config()); err != nil {
			t.Fatal(err)
		}
	}
	balance(all[0], all[1], all[2])
	testenv.Eventually(t, func() error { return a.checkStream(0, nil) })
	a.guest("p").Publish("t/0", "0", 1)
	for _, m := range all {
		define(m, "")
		define(m, table)
	}
	testenv.Eventually(t, func() error { return a.checkStream(1, nil) })

	for _, m := range all {
		define(m, "")
	}
	err := testenv.Poll(time.Minute, func() error {
		for _, m := range all {
			if strings.Contains(m.log.String(), "Its 1 messages are kept for a day") {
				return nil
			}
		}
		return errors.New("no node has retired the stream")
	})
	if err != nil {
		t.Error(err)
	}
}
