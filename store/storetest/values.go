package storetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/store"
)

// put stages a value that must be accepted.
func (f *fixture) put(tx *store.Tx, table, key, data string) {
	f.t.Helper()
	if err := tx.Put(table, key, []byte(data)); err != nil {
		f.t.Fatalf("put %q %q: %v", table, key, err)
	}
}

// wantValue checks a value. "-" means that there is none.
func (f *fixture) wantValue(table, key, want string) {
	f.t.Helper()
	data, found, err := f.store.Get(table, key)
	got := string(data)
	if !found {
		got += "-"
	}
	if err != nil || got != want {
		f.t.Errorf("%q of table %q is %q, %v, want %q", key, table, got, err, want)
	}
}

// scan returns the values in a range, each as "key=data".
func (f *fixture) scan(r store.Range) (got []string, err error) {
	err = f.store.Scan(r, func(key string, data []byte) bool {
		got = append(got, key+"="+string(data))
		return true
	})
	return got, err
}

func (f *fixture) wantScan(r store.Range, want ...string) {
	f.t.Helper()
	if got, err := f.scan(r); err != nil || !slices.Equal(got, want) {
		f.t.Errorf("%+v has %q, %v, want %q", r, got, err, want)
	}
}

func testValues(t *testing.T, f *fixture) {
	f.wantValue("t", "k", "-")
	f.commit(func(tx *store.Tx) {
		f.put(tx, "t", "k", "first")
		f.put(tx, "t", "empty", "")
		f.put(tx, "t", "gone", "x")
		tx.Delete("t", "gone")
		tx.Delete("t", "back")
		f.put(tx, "t", "back", "y")
	})
	f.wantValue("t", "k", "first")
	f.wantValue("t", "empty", "")
	f.wantValue("t", "gone", "-")
	f.wantValue("t", "back", "y")
	f.commit(func(tx *store.Tx) {
		f.put(tx, "t", "k", "second")
		tx.Delete("t", "empty")
		tx.Delete("t", "never")
		tx.Delete("never", "k")
	})
	f.wantValue("t", "k", "second")
	f.wantValue("t", "empty", "-")
	f.wantScan(store.Range{Table: "t"}, "back=y", "k=second")
}

// testTables puts keys into tables whose names and keys together are the same strings.
func testTables(t *testing.T, f *fixture) {
	long := strings.Repeat("a", store.MaxTable)
	tables := []string{"a", "ab", "a\x00", "\x00", "\xFF", "\x01a", long[1:], long}
	keys := []string{
		"\x00", "a", "b", "bc", "c", "\xFF", "\xFF\xFF", strings.Repeat("k", store.MaxKey),
	}
	f.commit(func(tx *store.Tx) {
		for i, table := range tables {
			for _, key := range keys {
				f.put(tx, table, key, fmt.Sprint(i))
			}
		}
	})
	f.commit(func(tx *store.Tx) { tx.Delete("ab", "c") })
	for i, table := range tables {
		var want []string
		for _, key := range slices.Sorted(slices.Values(keys)) {
			if table == "ab" && key == "c" {
				f.wantValue(table, key, "-")
				continue
			}
			want = append(want, fmt.Sprint(key, "=", i))
			f.wantValue(table, key, fmt.Sprint(i))
		}
		f.wantScan(store.Range{Table: table}, want...)
		f.wantScan(store.Range{Table: table, Prefix: "\xFF"}, want[len(want)-2:]...)
	}
	f.wantScan(store.Range{Table: "abc"})
	f.wantScan(store.Range{})
	f.wantValue("", "a", "-")
	f.wantValue("a", "", "-")
}

func testScan(t *testing.T, f *fixture) {
	const n = 300 // more than a store has shards
	var all []string
	f.commit(func(tx *store.Tx) {
		for i := range n {
			key := fmt.Sprintf("%03d", i*7%n)
			f.put(tx, "t", key, key)
			all = append(all, key+"="+key)
		}
	})
	slices.Sort(all)
	f.wantScan(store.Range{Table: "t"}, all...)
	f.wantScan(store.Range{Table: "t", Prefix: "12"}, all[120:130]...)
	f.wantScan(store.Range{Table: "t", Prefix: "299"}, all[299])
	f.wantScan(store.Range{Table: "t", Prefix: "3"})
	f.wantScan(store.Range{Table: "t", After: "250"}, all[251:]...)
	f.wantScan(store.Range{Table: "t", After: "2505"}, all[251:]...)
	f.wantScan(store.Range{Table: "t", After: "299"})
	f.wantScan(store.Range{Table: "t", Prefix: "12", After: "126"}, all[127:130]...)
	f.wantScan(store.Range{Table: "t", Prefix: "12", After: "0"}, all[120:130]...)
	f.wantScan(store.Range{Table: "t", Prefix: "12", After: "13"})
	var got []string
	for after := ""; len(got) < n; { // in pages
		page := 0
		if err := f.store.Scan(store.Range{Table: "t", After: after},
			func(key string, data []byte) bool {
				got, after = append(got, key+"="+string(data)), key
				page++
				return page < 7
			}); err != nil || page == 0 {
			t.Fatalf("after %q: %d values, %v", after, page, err)
		}
	}
	if !slices.Equal(got, all) {
		t.Errorf("in pages there are %q", got)
	}
}

// testValueWithDelivery does what a service does with a request: it settles the delivery, answers
// and keeps its new state.
func testValueWithDelivery(t *testing.T, f *fixture) {
	service, client := f.session("service"), f.session("client")
	f.enqueue(service, "request")
	f.want(service, 0, 8, "1/1/1/0:request")
	f.commit(func(tx *store.Tx) {
		tx.Settle(service, 1)
		tx.Enqueue(client, delivery(1, "answer"), store.Limit{})
		f.put(tx, "service", "state", "answered")
	})
	f.wantValue("service", "state", "answered")
	f.want(service, 0, 8)
	f.want(client, 0, 8, "1/1/1/0:answer")
}

// testScanStopsNoCommit commits, and reads, in the middle of a Scan.
func testScanStopsNoCommit(t *testing.T, f *fixture) {
	f.commit(func(tx *store.Tx) {
		for i := range 100 {
			f.put(tx, "t", fmt.Sprintf("%02d", i), "old")
		}
	})
	n := 0
	err := f.store.Scan(store.Range{Table: "t"}, func(key string, _ []byte) bool {
		n++
		f.commit(func(tx *store.Tx) { f.put(tx, "t", key, "new") })
		f.wantValue("t", key, "new")
		return true
	})
	if err != nil || n != 100 {
		t.Errorf("there were %d values, %v", n, err)
	}
}

// testConcurrentValues lets writers commit to one table, and to a key that all of them write, while
// a reader scans.
func testConcurrentValues(t *testing.T, f *fixture) {
	const writers, each = 4, 50
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := range each {
				key := fmt.Sprintf("%d/%02d", w, i)
				if _, err := f.try(func(tx *store.Tx) {
					f.put(tx, "t", key, key)
					f.put(tx, "last", "key", key)
				}); err != nil {
					t.Errorf("commit: %v", err)
				}
				if data, _, err := f.store.Get("t", key); err != nil || string(data) != key {
					t.Errorf("after its commit %s is %q, %v", key, data, err)
				}
			}
		})
	}
	seen := 0
	for seen < writers*each && !t.Failed() {
		got, err := f.scan(store.Range{Table: "t"})
		if err != nil || len(got) < seen || !slices.IsSorted(got) {
			t.Errorf("after %d values there are %q, %v", seen, got, err)
		}
		seen = len(got)
	}
	wg.Wait()
	last, _, err := f.store.Get("last", "key")
	if err != nil || !strings.HasSuffix(string(last), fmt.Sprint("/", each-1)) {
		t.Errorf("the last value is %q, %v", last, err)
	}
}

// testValuesSurvive also commits to a store that is closed. Nothing of this may be there later.
func testValuesSurvive(t *testing.T, m Machine) {
	f, _ := begin(t, m)
	f.commit(func(tx *store.Tx) {
		f.put(tx, "t", "a", "1")
		f.put(tx, "t", "b", "")
		f.put(tx, "u", "a", "2")
	})
	f.commit(func(tx *store.Tx) { tx.Delete("u", "a") })
	m2 := cut(m)
	f.close()
	if _, err := f.try(func(tx *store.Tx) {
		f.put(tx, "t", "a", "late")
		f.put(tx, "t", "c", "late")
	}); !errors.Is(err, store.ErrClosed) {
		t.Errorf("a commit after Close: %v, want ErrClosed", err)
	}
	for name, m := range map[string]Machine{"close": m, "power cut": m2} {
		t.Run(name, func(t *testing.T) {
			f, _ := begin(t, m)
			defer f.store.Close()
			f.wantScan(store.Range{Table: "t"}, "a=1", "b=")
			f.wantScan(store.Range{Table: "u"})
		})
	}
}
