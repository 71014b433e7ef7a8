// Package shadow keeps the classic and the named shadows of things.
package shadow

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/store"
)

const (
	maxNamed = 100 // of one thing, with those whose version is remembered
	// remembered is for how many seconds the version of a deleted shadow counts on.
	remembered = 48 * 60 * 60
)

// The key of both tables is the thing.
const (
	documents = shard.Table[document]("shadow") // of a name; the classic one has ""
	indexes   = shard.Table[index]("shadows")
)

// index has the named shadows of a thing, and the classic one while it is deleted.
type index struct {
	Deleted map[string]int64 `json:"deleted"` // by name; 0: it exists
}

// The operations.
const (
	Get    = "get"
	Update = "update"
	Delete = "delete"
)

// Request is an operation on a shadow.
type Request struct {
	Thing     string
	Name      string // empty for the classic shadow
	Operation string
	Payload   []byte
}

// ParseTopic returns the request that a topic within a tenant stands for.
func ParseTopic(topic string) (r Request, ok bool) {
	rest, ok := strings.CutPrefix(topic, "$aws/things/")
	r.Thing, rest, _ = strings.Cut(rest, "/")
	r.Operation, _ = strings.CutPrefix(rest, "shadow/")
	if !ok || r.Operation == rest {
		return r, false
	}
	if rest, named := strings.CutPrefix(r.Operation, "name/"); named {
		r.Name, r.Operation, _ = strings.Cut(rest, "/")
		ok = iot.ShadowName.Valid(r.Name)
	}
	return r, ok && (r.Operation == Update || r.Operation == Get || r.Operation == Delete) &&
		iot.ThingName.Valid(r.Thing)
}

// ShardOf is the function of the broker.Service.
func ShardOf(topic []byte) (byte, bool) {
	const shortest = "$aws/things/T/shadow/get"
	if _, topic = broker.SplitTenant(topic); len(topic) < len(shortest) || topic[1] != 'a' ||
		topic[len(topic)-1] != 'e' && topic[len(topic)-1] != 't' { // most are responses
		return 0, false
	}
	r, ok := ParseTopic(string(topic))
	return store.ShardOf(r.Thing), ok
}

func (r *Request) topic() string {
	if r.Name == "" {
		return "$aws/things/" + r.Thing + "/shadow/" + r.Operation
	}
	return "$aws/things/" + r.Thing + "/shadow/name/" + r.Name + "/" + r.Operation
}

// Shadows are the shadows of all tenants.
type Shadows struct {
	s      *shard.Service
	do     *shard.Op[Request, []byte]
	forget *shard.Timer

	// Rejected counts the MQTT requests that got an error.
	Rejected atomic.Int64
}

// New adds the operations on shadows.
func New(s *shard.Service) *Shadows {
	sh := &Shadows{s: s}
	sh.do = shard.NewOp(s, "shadow", func(tx *shard.Tx, r Request) ([]byte, error) {
		parsed, err := parseRequest(r.Payload)
		if err != nil {
			return nil, err
		}
		return sh.run(tx, &r, &parsed)
	})
	sh.forget = shard.NewTxTimer(s, "shadows", time.Hour,
		func(tx *shard.Tx) { sh.changeIndex(tx, func(map[string]int64) {}) })
	return sh
}

// Do runs a request that has not come by MQTT, and returns the response. A change is published.
func (sh *Shadows) Do(c iot.Call, r Request) ([]byte, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	if r.Operation != Get {
		return sh.do.Do(c, r.Thing, r)
	}
	all, err := sh.ReadAll(c, r.Name, r.Thing)
	if err != nil || all[0] == nil {
		return nil, cmp.Or(err, r.missing())
	}
	return all[0], nil
}

func (r *Request) check() error {
	switch {
	case len(r.Payload) > maxRequest:
		return errTooLarge
	case r.Name != "":
		return cmp.Or(iot.ThingName.Check(r.Thing), iot.ShadowName.Check(r.Name))
	}
	return iot.ThingName.Check(r.Thing)
}

func (r *Request) missing() error {
	return iot.NotFound.Errorf("No shadow exists with name: '%s'", cmp.Or(r.Name, r.Thing))
}

// ReadAll returns the shadow with a name of each thing, as get does, or nil.
func (sh *Shadows) ReadAll(c iot.Call, name string, things ...string) ([][]byte, error) {
	all, err := documents.Of(name).LoadAll(sh.s, c, things...)
	for i, data := range all {
		d, err := decode(data)
		if err != nil {
			return nil, err
		}
		if all[i] = nil; d.deleted == 0 {
			all[i] = new(request).end(d.whole(), clock.Now().Unix())
		}
	}
	return all, err
}

// Names returns the names of a thing's named shadows, in order, as of its last response or later.
func (sh *Shadows) Names(c iot.Call, thing string) ([]string, error) {
	sh.s.AwaitCommit(c, thing)
	x, err := indexes.Read(sh.s, c, thing)
	if x == nil {
		return []string{}, err
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(x.Deleted)),
		func(name string) bool { return x.Deleted[name] != 0 }), nil
}

var errThrottled = iot.Throttling.Errorf("Too many requests of this tenant wait, or their " +
	"responses exceed its share of memory_limit")

// Handle is the shard.Handler.
func (sh *Shadows) Handle(tx *shard.Tx, m *store.Message) {
	tenant, topic := broker.SplitTenant(m.Topic)
	r, _ := ParseTopic(topic)
	tx.Tenant, tx.Key, r.Payload = tenant, r.Thing, m.Payload
	parsed, err := parseRequest(m.Payload)
	if err == nil && tx.Throttled {
		err = errThrottled
	}
	if err == nil {
		_, err = sh.run(tx, &r, &parsed)
	}
	if err = tx.Reset(err); err != nil {
		e := iot.ErrorOf(err)
		message, _ := json.Marshal(e.Message) // a string always works
		tx.Publish(topic+"/rejected", parsed.end(
			fmt.Appendf(nil, `{"code":%d,"message":%s`, e.Kind.Status(), message), tx.Now.Unix()))
		sh.Rejected.Add(1)
	}
}

// run publishes the response, and returns it.
func (sh *Shadows) run(tx *shard.Tx, r *Request, parsed *request) (accepted []byte, _ error) {
	stored, now := documents.Of(r.Name).Load(tx), tx.Now.Unix()
	old, err := decode(stored)
	if old.deleted != 0 && old.deleted+remembered <= now {
		old.version = 0
	}
	switch {
	case err != nil:
		return nil, err
	case r.Operation == Update:
		return sh.update(tx, r, parsed, &old, len(stored))
	case old.deleted != 0:
		return nil, r.missing()
	case r.Operation == Get:
		accepted = old.whole()
	default:
		if err := parsed.checkVersion(&old); err != nil {
			return nil, err
		}
		data, _ := (&document{version: old.version, deleted: now}).encode(0)
		documents.Of(r.Name).Store(tx, data)
		sh.changeIndex(tx, func(deleted map[string]int64) { deleted[r.Name] = now })
		accepted = strconv.AppendInt([]byte(`{"version":`), old.version, 10)
	}
	accepted = parsed.end(accepted, now)
	tx.Publish(r.topic()+"/accepted", accepted)
	return accepted, nil
}

func (sh *Shadows) update(
	tx *shard.Tx, r *Request, parsed *request, old *document, oldSize int,
) ([]byte, error) {
	now, topic := tx.Now.Unix(), r.topic()
	d, err := parsed.apply(old, now)
	if err != nil {
		return nil, err
	}
	data, size := d.encode(oldSize + len(r.Payload) + 64)
	if size > maxState {
		return nil, errTooLarge
	}
	if old.deleted != 0 && (r.Name != "" || oldSize > 0) {
		sh.changeIndex(tx, func(deleted map[string]int64) {
			if deleted[r.Name] = 0; r.Name == "" {
				delete(deleted, "")
			} else if len(deleted) > maxNamed {
				tx.Fail(invalid("A thing has at most %d named shadows, with those deleted in the "+
					"last 48 hours", maxNamed))
			}
		})
	}
	documents.Of(r.Name).Store(tx, data)
	accepted := parsed.end(appendParts(make([]byte, 0, 2*len(r.Payload)+128), parsed.state,
		parsed.state, d.version), now)
	tx.Publish(topic+"/accepted", accepted)
	b := append(make([]byte, 0, 3*(oldSize+len(data))+128), `{"previous":`...)
	if old.deleted != 0 {
		b = append(b, "null"...)
	} else {
		b = append(appendParts(b, &old.state, &old.state, old.version), '}')
	}
	b = append(appendParts(append(b, `,"current":`...), &d.state, &d.state, d.version), '}')
	tx.Publish(topic+"/documents", parsed.end(b, now))
	if delta, differs := d.delta(); differs {
		tx.Publish(topic+"/delta", parsed.end(appendParts(nil, &delta, &delta, d.version), now))
	}
	return accepted, nil
}

// changeIndex also removes the shadows that were deleted long ago.
func (sh *Shadows) changeIndex(tx *shard.Tx, change func(deleted map[string]int64)) {
	x, next := cmp.Or(indexes.Get(tx), &index{map[string]int64{}}), int64(0)
	change(x.Deleted)
	for name, at := range x.Deleted {
		switch end := at + remembered; {
		case at == 0:
		case end <= tx.Now.Unix():
			documents.Of(name).Store(tx, nil)
			delete(x.Deleted, name)
		case next == 0 || end < next:
			next = end
		}
	}
	if sh.forget.Set(tx, next); len(x.Deleted) == 0 {
		x = nil
	}
	indexes.Put(tx, x)
}

// Purge removes the shadows of a tenant.
func (sh *Shadows) Purge(c iot.Call) error {
	return cmp.Or(documents.Of("").Purge(sh.s, c, nil),
		indexes.Purge(sh.s, c, func(thing string, x *index) (err error) {
			for name := range x.Deleted {
				err = cmp.Or(err, documents.Of(name).Remove(sh.s, c, thing))
			}
			return err
		}))
}
