// Package bucket summarizes the numbers in messages for charts: for each topic and field, it keeps
// the count, the minimum, the maximum and the sum in intervals of equal length. It does no I/O. All
// times are milliseconds since 1970. See ADR 154.
package bucket

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unsafe"
)

// A Bucket summarizes the numbers of one interval. It has at least one.
type Bucket struct {
	Start int64   `json:"start"`
	Count int64   `json:"count"`
	Min   float64 `json:"min"`
	Max   float64 `json:"max"`
	Sum   float64 `json:"sum"`
}

// Avg returns the mean. Rounding never moves it beyond Min or Max.
func (b Bucket) Avg() float64 { return min(max(b.Sum/float64(b.Count), b.Min), b.Max) }

// A Series has the buckets of one field of one topic, oldest first.
type Series struct {
	Topic   string   `json:"topic"`
	Field   int      `json:"field"` // This is an index into the fields that were asked for.
	Buckets []Bucket `json:"buckets"`
}

// Size returns about how many bytes of memory some series take.
func Size(all []Series) (bytes int) {
	for _, s := range all {
		bytes += int(unsafe.Sizeof(s)) + len(s.Topic) + cap(s.Buckets)*int(unsafe.Sizeof(Bucket{}))
	}
	return bytes
}

// A Table collects buckets in any order. The zero value is empty.
type Table struct {
	series map[seriesKey]map[int64]Bucket // The inner key is Bucket.Start.
}

type seriesKey struct {
	topic string
	field int
}

// Len returns the number of series.
func (t *Table) Len() int { return len(t.series) }

// Count returns how many numbers all buckets have together.
func (t *Table) Count() (count int64) {
	for _, buckets := range t.series {
		for _, b := range buckets {
			count += b.Count
		}
	}
	return count
}

// Add adds a number to the bucket that begins at start.
func (t *Table) Add(topic string, field int, start int64, number float64) {
	t.merge(seriesKey{topic, field}, Bucket{start, 1, number, number, number})
}

// Merge adds the buckets of some series that begin at from or later, and before to.
func (t *Table) Merge(all []Series, from, to int64) {
	for _, s := range all {
		for _, b := range s.Buckets {
			if from <= b.Start && b.Start < to {
				t.merge(seriesKey{s.Topic, s.Field}, b)
			}
		}
	}
}

func (t *Table) merge(key seriesKey, b Bucket) {
	buckets := t.series[key]
	if buckets == nil {
		if t.series == nil {
			t.series = make(map[seriesKey]map[int64]Bucket)
		}
		key.topic = strings.Clone(key.topic) // It shares its memory with its message.
		buckets = make(map[int64]Bucket)
		t.series[key] = buckets
	}
	if old, exists := buckets[b.Start]; exists {
		b.Count, b.Sum = old.Count+b.Count, old.Sum+b.Sum
		b.Min, b.Max = min(old.Min, b.Min), max(old.Max, b.Max)
	}
	buckets[b.Start] = b
}

// Series returns the content of the table, sorted by topic and then by field.
func (t *Table) Series() []Series {
	all := make([]Series, 0, len(t.series))
	for key, byStart := range t.series {
		buckets := slices.AppendSeq(make([]Bucket, 0, len(byStart)), maps.Values(byStart))
		slices.SortFunc(buckets, func(a, b Bucket) int { return cmp.Compare(a.Start, b.Start) })
		all = append(all, Series{key.topic, key.field, buckets})
	}
	slices.SortFunc(all, func(a, b Series) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Field, b.Field))
	})
	return all
}
