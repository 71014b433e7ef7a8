package api

import (
	"cmp"
	"container/heap"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/admin"
)

// Paging has the parameters of a list that is sorted in memory.
type Paging struct {
	Limit  int    `query:"limit" default:"100" minimum:"1" maximum:"500" doc:"the number of rows"`
	Cursor string `query:"cursor" doc:"the value of next from the previous page"`
	Offset int    `query:"offset" minimum:"0" maximum:"50000" doc:"how many rows to skip, for scroll bars"`
	Q      string `query:"q" maxLength:"1000" doc:"a text to search for, case-insensitive"`
}

// key is the place of a row in the order: by number, then by text, then by id and by mount point.
type key struct {
	Number float64 `json:"n,omitempty"`
	Text   string  `json:"t,omitempty"`
	ID     string  `json:"i"`
	Mount  string  `json:"m,omitempty"`
	// Gone says that the row is that of a gone client. It has no part in the order.
	Gone bool `json:"g,omitempty"`
}

func (k *key) compare(o *key) int {
	switch {
	case k.Number < o.Number:
		return -1
	case k.Number > o.Number:
		return 1
	case k.Text != o.Text:
		return strings.Compare(k.Text, o.Text)
	}
	return cmp.Or(strings.Compare(k.ID, o.ID), strings.Compare(k.Mount, o.Mount))
}

// encode returns the key as a cursor.
func (k *key) encode() string {
	text, err := json.Marshal(k)
	if err != nil {
		return "" // numbers are never NaN
	}
	return base64.RawURLEncoding.EncodeToString(text)
}

// decodeKey returns the key in a cursor, or nil if there is none.
func decodeKey(cursor string) (*key, error) {
	if cursor == "" {
		return nil, nil
	}
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	k := &key{}
	if err == nil {
		err = json.Unmarshal(text, k)
	}
	if err != nil {
		return nil, admin.Invalid("query.cursor", "expected the value of next from an earlier "+
			"response")
	}
	return k, nil
}

// row is a row of a list before it is complete.
type row[T any] struct {
	key
	value T
}

// top keeps the first rows in an order, while any number of them is added.
type top[T any] struct {
	rows  []row[T] // a heap with the last row at its top
	most  int
	down  bool // the largest comes first
	after *key // rows up to this one are not wanted
}

// newTop returns a top for one page.
func newTop[T any](p *Paging, down bool) (*top[T], error) {
	after, err := decodeKey(p.Cursor)
	return &top[T]{most: p.Limit + p.Offset, down: down, after: after}, err
}

// hopeless reports whether a row cannot be among the first ones, whatever its id is.
func (t *top[T]) hopeless(k *key) bool {
	if len(t.rows) < t.most || t.after != nil {
		return false
	}
	last := &t.rows[0].key
	if k.Number == last.Number && k.Text == last.Text {
		return false
	}
	return !t.before(k, last)
}

// wants reports whether a row with the key comes after the cursor.
func (t *top[T]) wants(k *key) bool { return t.after == nil || t.before(t.after, k) }

func (t *top[T]) before(a, b *key) bool {
	if t.down {
		return a.compare(b) > 0
	}
	return a.compare(b) < 0
}

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (t *top[T]) Len() int           { return len(t.rows) }
func (t *top[T]) Less(i, j int) bool { return t.before(&t.rows[j].key, &t.rows[i].key) }
func (t *top[T]) Swap(i, j int)      { t.rows[i], t.rows[j] = t.rows[j], t.rows[i] }
func (t *top[T]) Push(x any)         { t.rows = append(t.rows, x.(row[T])) }

// Pop implements heap.Interface.
func (t *top[T]) Pop() any {
	last := t.rows[len(t.rows)-1]
	t.rows = t.rows[:len(t.rows)-1]
	return last
}

// add adds a row if it is among the first ones.
func (t *top[T]) add(k key, value T) {
	if !t.wants(&k) {
		return
	}
	if len(t.rows) < t.most {
		heap.Push(t, row[T]{k, value})
		return
	}
	if t.before(&k, &t.rows[0].key) {
		t.rows[0] = row[T]{k, value}
		heap.Fix(t, 0)
	}
}

// page returns the rows after the offset, and the cursor for the next page. more says that there
// are rows after these.
func (t *top[T]) page(offset int, more bool) (values []T, next string) {
	slices.SortFunc(t.rows, func(a, b row[T]) int {
		if t.down {
			return b.compare(&a.key)
		}
		return a.compare(&b.key)
	})
	for _, r := range t.rows[min(offset, len(t.rows)):] {
		values = append(values, r.value)
	}
	if more && len(values) > 0 {
		next = t.rows[len(t.rows)-1].encode()
	}
	return values, next
}
