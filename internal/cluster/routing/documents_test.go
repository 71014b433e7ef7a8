package routing_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// keep notes a document that a machine has.
func (m *machine) keep(name string, d replica.Document, _ uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.documents[name] = d
}

func (m *machine) document(name string) replica.Document {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.documents[name]
}

// textOf returns a document whose commands are lines that are appended.
func textOf(d replica.Document) string {
	return string(d.Data) + string(bytes.Join(d.Commands, nil))
}

// largeText is the size of a text that needs several entries.
const largeText = 600 << 10

// writers change three documents on all machines at once.
type writers struct {
	w *world
	sync.WaitGroup
	mu    sync.Mutex
	lines map[string]error // what has become of each line of the journal
	// how often the counter was increased, and how often perhaps
	sure, perhaps int
}

func TestDocumentsAreTheSameOnAllMachines(t *testing.T) {
	t.Parallel()
	n := *seeds
	if n == 0 {
		n = max(1, defaultSeeds/5)
	}
	for seed := *first; seed < *first+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { changeDocuments(t, seed) })
		})
	}
}

func changeDocuments(t *testing.T, seed uint64) {
	w := newWorld(t, seed, true)
	ws := &writers{w: w, lines: make(map[string]error)}
	err := w.nodes[0].process().replica.Change(t.Context(),
		replica.Change{Name: "journal", Kind: replica.Replace})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range w.nodes {
		ws.Go(func() { ws.write(m) })
	}
	for range 6 {
		time.Sleep(w.within(2 * time.Second))
		w.disturb()
	}
	close(w.ended)
	ws.Wait()
	for _, m := range w.nodes {
		if m.process() == nil {
			m.boot()
		}
	}
	time.Sleep(20 * time.Second)
	for _, m := range w.nodes {
		ws.check(m)
	}
	w.end()
	t.Logf("%d lines", len(ws.lines))
}

// write changes documents at one machine.
func (ws *writers) write(m *machine) {
	for n := 0; ; n++ {
		select {
		case <-ws.w.ended:
			return
		case <-time.After(ws.w.within(100 * time.Millisecond)):
		}
		p := m.process()
		if p == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(),
			100*time.Millisecond+ws.w.within(3*time.Second))
		switch ws.w.intN(20) {
		case 0, 1:
			ws.condense(ctx, m, p.replica)
		case 2, 3:
			ws.count(ctx, m, p.replica)
		case 4: // in several entries
			large := bytes.Repeat([]byte{byte('a' + n%26)}, largeText)
			// others may be earlier
			_ = p.replica.Change(ctx, replica.Change{
				Name: "large", Kind: replica.Replace, Version: m.document("large").Version,
				Data: large,
			})
		default:
			line := fmt.Sprintf("%d-%d\n", m.number, n)
			err := p.replica.Change(ctx,
				replica.Change{Name: "journal", Kind: replica.Append, Data: []byte(line)})
			ws.mu.Lock()
			ws.lines[line] = err
			ws.mu.Unlock()
		}
		cancel()
	}
}

// condense makes the journal shorter.
func (ws *writers) condense(ctx context.Context, m *machine, r *replica.Replica) {
	d := m.document("journal")
	err := r.Change(ctx, replica.Change{
		Name: "journal", Kind: replica.Condense, Version: d.Version, Data: []byte(textOf(d)),
	})
	if errors.Is(err, replica.ErrTooLarge) {
		ws.w.t.Error(err)
	}
}

// count increases the counter.
func (ws *writers) count(ctx context.Context, m *machine, r *replica.Replica) {
	d := m.document("counter")
	n, _ := strconv.Atoi(string(d.Data)) // 0 at first
	err := r.Change(ctx, replica.Change{
		Name: "counter", Kind: replica.Replace, Version: d.Version,
		Data: strconv.AppendInt(nil, int64(n+1), 10),
	})
	ws.mu.Lock()
	defer ws.mu.Unlock()
	switch {
	case err == nil:
		ws.sure++
	case errors.Is(err, replica.ErrUncertain):
		ws.perhaps++
	}
}

// check checks what a machine has after all writers have ended.
func (ws *writers) check(m *machine) {
	t := ws.w.t
	for _, name := range []string{"journal", "counter", "large"} {
		one, other := ws.w.nodes[0].document(name), m.document(name)
		if one.Version != other.Version || textOf(one) != textOf(other) {
			t.Errorf("%s is in version %d on machine 1, and in version %d on machine %d",
				name, one.Version, other.Version, m.number)
		}
	}
	journal := textOf(m.document("journal"))
	for line, err := range ws.lines {
		n := strings.Count("\n"+journal, "\n"+line)
		switch {
		case err == nil && n == 1, errors.Is(err, replica.ErrTooFew) && n == 0,
			errors.Is(err, replica.ErrUncertain) && n <= 1:
		default:
			t.Errorf("line %q is there %d times after %v", line, n, err)
		}
	}
	n, _ := strconv.Atoi(string(m.document("counter").Data))
	if n < ws.sure || n > ws.sure+ws.perhaps {
		t.Errorf("the counter is %d after %d changes and %d uncertain ones", n, ws.sure, ws.perhaps)
	}
	large := m.document("large").Data
	if len(large) > 0 && (len(large) != largeText || bytes.Count(large, large[:1]) != len(large)) {
		t.Errorf("the large document has %d bytes of several versions", len(large))
	}
}
