package shard

import (
	"encoding/base64"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/store"
)

// A Table is the name of a set of records of one type. Each tenant has its own set. T is a struct
// without a JSON member "version".
type Table[T any] string

// An Entry is a stored value, such as a thing, with its key.
type Entry[T any] struct {
	// Key is the value's key in its table, such as the name of a thing.
	Key string
	// Record is the decoded value.
	Record *T
}

// Of returns the sub-table for one owner, such as the members of one group.
func (t Table[T]) Of(name string) Table[T] { return t + "/" + Table[T](name) }

// HasSubTable reports whether a table of the store is one that Of returns, for any tenant.
func (t Table[T]) HasSubTable(storeName string) bool {
	return strings.HasPrefix(storeName, t.Of("").storeName(tenantOfTable(storeName)))
}

// storeName returns the name of a tenant's table in the store.
func (t Table[T]) storeName(tenant string) string {
	return format.ThingTables + tenant + "/" + string(t)
}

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

// Decode returns the record in a value of a store. It returns nil if the value is not in this table
// of the tenant, or is damaged.
func (t Table[T]) Decode(tenant string, v *store.Value) *T {
	if v.Table != t.storeName(tenant) {
		return nil
	}
	// The broker reports the damage when it reads the record.
	record, _ := decode[T](v.Data)
	return record
}

// Get returns the record with the key of tx, or nil.
func (t Table[T]) Get(tx *Tx) *T {
	record, err := decode[T](t.Load(tx))
	tx.Fail(err)
	return record
}

// Put replaces the record with the key of tx. A nil record deletes it.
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
func (t Table[T]) Load(tx *Tx) []byte { return tx.load(t.storeName(tx.Tenant), tx.Key) }

// Store is Put without encoding.
func (t Table[T]) Store(tx *Tx, data []byte) { tx.store(t.storeName(tx.Tenant), tx.Key, data) }

// Read returns the committed record with a key, or nil. It works on any node.
func (t Table[T]) Read(s *Service, c iot.Call, key string) (*T, error) {
	all, err := t.ReadAll(s, c, key)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// Require is like Read, but returns a NotFound error for a missing record. kind is the record's
// name in that error.
func (t Table[T]) Require(s *Service, c iot.Call, kind, key string) (*T, error) {
	record, err := t.Read(s, c, key)
	if err != nil {
		return nil, err
	}
	if record == nil {
		return nil, iot.Missing(kind, key)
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
	return s.values.GetAll(c, t.storeName(c.Tenant), keys)
}

// Scan returns up to n records whose keys have the prefix and sort after the key after, in the
// order of their keys.
func (t Table[T]) Scan(s *Service, c iot.Call, prefix, after string, n int) ([]Entry[T], error) {
	values, err := s.values.Scan(c,
		store.Range{Table: t.storeName(c.Tenant), Prefix: prefix, After: after}, n)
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

// maxScanPage is the highest number of records that are read at once.
const maxScanPage = 512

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

// listTimeout is how long List searches before it returns a short page.
const listTimeout = 2 * time.Second

// List returns one page of the items that filter makes of the records with a prefix. It also
// returns the token for the next page, if there may be one.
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
	for n, began := size+1, time.Now(); time.Since(began) < listTimeout; n = scanSize {
		page, err := t.Scan(s, c, prefix, string(after), n)
		if len(page) == 0 {
			return items, "", err
		}
		filtered, err := filter(page)
		for i, item := range filtered {
			if item != nil && len(items) == size {
				return items, base64.StdEncoding.EncodeToString(after), err
			}
			after = []byte(page[i].Key)
			if item != nil {
				items = append(items, item)
			}
		}
		if err != nil || len(page) < n {
			return items, "", err
		}
	}
	return items, base64.StdEncoding.EncodeToString(after), nil
}

// Remove deletes records without a transaction on them. Use it only for records that nothing
// changes any more.
func (t Table[T]) Remove(s *Service, c iot.Call, keys ...string) error {
	if c.Tenant != "" && s.Started() {
		// Only the workers of the shards count the space of a tenant's records.
		_, err := s.removeOp.DoAll(c, keys, t.storeName(c.Tenant))
		return err
	}
	return s.values.Put(c, iot.Map(keys, func(key string) store.Value {
		return store.Value{Table: t.storeName(c.Tenant), Key: key}
	}))
}

// Purge removes all records of the tenant, as Remove does. It first calls before for each record,
// unless before is nil.
func (t Table[T]) Purge(s *Service, c iot.Call, before func(key string, record *T) error) error {
	if before == nil {
		return sharded.Scanner(s.values.Scan).Each(c, store.Range{Table: t.storeName(c.Tenant)},
			func(page []store.Value) (string, error) {
				keys := iot.Map(page, func(v store.Value) string { return v.Key })
				return "", t.Remove(s, c, keys...)
			})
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
