package shard

import (
	"cmp"
	"encoding/base64"
	"time"

	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/store"
)

// A Table has records of one type, for each tenant. T is a struct without a member "version".
type Table[T any] string

// An Entry is a record with its key.
type Entry[T any] struct {
	Key    string
	Record *T
}

// Of returns the table for one of several things of a kind, such as the members of a group.
func (t Table[T]) Of(name string) Table[T] { return t + "/" + Table[T](name) }

func (t Table[T]) in(tenant string) string { return format.ThingTables + tenant + "/" + string(t) }

func decode[T any](data []byte) (*T, error) {
	if data == nil {
		return nil, nil
	}
	record := new(T)
	if err := format.Things.Unmarshal(data, record); err != nil {
		return nil, iot.Internal.Errorf("a stored record: %v", err)
	}
	return record, nil
}

// Get returns the record with the key of tx, or nil.
func (t Table[T]) Get(tx *Tx) *T {
	record, err := decode[T](t.Load(tx))
	tx.Fail(err)
	return record
}

// Put replaces that record. nil deletes it.
func (t Table[T]) Put(tx *Tx, record *T) { t.Store(tx, encode(tx, record)) }

func encode[T any](tx *Tx, record *T) []byte {
	if record == nil {
		return nil
	}
	data, err := format.Things.Marshal(record)
	tx.Fail(err)
	return data
}

// Load is Get without decoding.
func (t Table[T]) Load(tx *Tx) []byte { return tx.load(t.in(tx.Tenant), tx.Key) }

// Store is Put without encoding.
func (t Table[T]) Store(tx *Tx, data []byte) { tx.store(t.in(tx.Tenant), tx.Key, data) }

// Read is Get from any node.
func (t Table[T]) Read(s *Service, c iot.Call, key string) (*T, error) {
	all, err := t.ReadAll(s, c, key)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// Need is Read with an error for a missing record. kind names it.
func (t Table[T]) Need(s *Service, c iot.Call, kind, key string) (*T, error) {
	record, err := t.Read(s, c, key)
	if record == nil {
		return nil, cmp.Or(err, iot.Missing(kind, key))
	}
	return record, nil
}

// ReadAll is Read for several keys.
func (t Table[T]) ReadAll(s *Service, c iot.Call, keys ...string) ([]*T, error) {
	values, err := t.LoadAll(s, c, keys...)
	all := make([]*T, len(values))
	for i := 0; i < len(values) && err == nil; i++ {
		all[i], err = decode[T](values[i])
	}
	return all, err
}

// LoadAll is ReadAll without decoding.
func (t Table[T]) LoadAll(s *Service, c iot.Call, keys ...string) ([][]byte, error) {
	return s.values.GetAll(c, t.in(c.Tenant), keys)
}

// Scan returns the first records with a prefix that come after a key, in the order of their keys.
func (t Table[T]) Scan(s *Service, c iot.Call, prefix, after string, n int) ([]Entry[T], error) {
	values, err := s.values.Scan(c,
		store.Range{Table: t.in(c.Tenant), Prefix: prefix, After: after}, n)
	all := make([]Entry[T], len(values))
	for i := 0; i < len(values) && err == nil; i++ {
		all[i].Key = values[i].Key
		all[i].Record, err = decode[T](values[i].Data)
	}
	if err != nil {
		return nil, err
	}
	return all, nil
}

// scanPage is how many records are read at once, at most.
const scanPage = 512

// Each calls fn for all records with a prefix, page by page.
func (t Table[T]) Each(s *Service, c iot.Call, prefix string, fn func([]Entry[T]) error) error {
	size := s.pageSize(c.Tenant)
	for after := ""; ; {
		page, err := t.Scan(s, c, prefix, after, size)
		if len(page) == 0 {
			return err
		}
		after = page[len(page)-1].Key
		if err := fn(page); err != nil || len(page) < size {
			return err
		}
	}
}

// Keys returns the keys of entries.
func Keys[T any](all []Entry[T]) []string {
	return iot.Map(all, func(e Entry[T]) string { return e.Key })
}

// A Filter returns the items for some entries, and nil for those that a list leaves out.
type Filter[T any] func([]Entry[T]) ([]any, error)

// Items returns a Filter that looks at each entry alone.
func Items[T any](item func(key string, record *T) any) Filter[T] {
	return func(page []Entry[T]) ([]any, error) {
		return iot.Map(page, func(e Entry[T]) any { return item(e.Key, e.Record) }), nil
	}
}

// listTime is how long List searches. Then it returns a short page.
const listTime = 2 * time.Second

// List returns a page of a list, and the token for the next one, if there may be one.
func (t Table[T]) List(
	s *Service, c iot.Call, prefix string, p iot.Page, filter Filter[T],
) (items []any, next string, _ error) {
	after, err := base64.StdEncoding.DecodeString(p.NextToken + p.Marker)
	if err != nil {
		return nil, "", iot.InvalidRequest.Errorf("expected the token of the previous page")
	}
	end, err := s.BeginLongWork(c)
	if err != nil {
		return nil, "", err
	}
	defer end()
	items = []any{}
	scanSize := s.pageSize(c.Tenant)
	size := min(p.Size(), scanSize)
	for n, began := size+1, time.Now(); time.Since(began) < listTime; n = scanSize {
		page, err := t.Scan(s, c, prefix, string(after), n)
		if len(page) == 0 {
			return items, "", err
		}
		found, err := filter(page)
		for i, item := range found {
			if item != nil && len(items) == size {
				return items, base64.StdEncoding.EncodeToString(after), err
			} else if after = []byte(page[i].Key); item != nil {
				items = append(items, item)
			}
		}
		if err != nil || len(page) < n {
			return items, "", err
		}
	}
	return items, base64.StdEncoding.EncodeToString(after), nil
}

// Remove deletes records without their shard's goroutine. It is for those that nothing changes.
func (t Table[T]) Remove(s *Service, c iot.Call, keys ...string) error {
	return s.values.Put(c, iot.Map(keys, func(key string) store.Value {
		return store.Value{Table: t.in(c.Tenant), Key: key}
	}))
}

// Purge is Remove for all records. It first calls before for each, unless that is nil.
func (t Table[T]) Purge(s *Service, c iot.Call, before func(key string, record *T) error) error {
	if before == nil {
		return sharded.Scanner(s.values.Scan).Each(c, store.Range{Table: t.in(c.Tenant)},
			func(some []store.Value) (string, error) { return "", s.values.Delete(c, some) })
	}
	return t.Each(s, c, "", func(page []Entry[T]) error {
		for _, e := range page {
			if err := before(e.Key, e.Record); err != nil {
				return err
			}
		}
		return t.Remove(s, c, Keys(page)...)
	})
}
