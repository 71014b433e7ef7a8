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
	// maxNamed is the number of named shadows of one thing. AWS has no such limit, but one record
	// lists them all.
	maxNamed = 500
	// maxDeleted is the number of deleted shadows of one thing whose versions are remembered.
	maxDeleted = 100
	// versionRetentionSeconds is how long the version of a deleted shadow is remembered. A shadow
	// that is created again in this time continues with the next version.
	versionRetentionSeconds = 48 * 60 * 60
)

// The tables of shadows.
const (
	// documents has the shadows with one name, by the name of the thing. Select the shadow's name
	// with Of; the classic shadow has the name "".
	documents = shard.Table[document]("shadow")
	// indexes has the index of each thing's shadows, by the name of the thing.
	indexes = shard.Table[index]("shadows")
)

// The operations on a shadow.
const (
	Get    = "get"
	Update = "update"
	Delete = "delete"
)

// Request is an operation on a shadow. It travels between nodes as JSON, so the names of its fields
// must stay.
type Request struct {
	// Thing is the name of the thing.
	Thing string
	// Name is the name of the shadow. It is empty for the classic shadow.
	Name string
	// Operation is Get, Update or Delete.
	Operation string
	// Payload is the JSON of the request. It may be empty, except for Update.
	Payload []byte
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

// ShardOf returns the shard of the thing that a request to a shadow is about. It returns false for
// other topics.
func ShardOf(topic []byte) (byte, bool) {
	const shortest = "$aws/things/T/shadow/get"
	_, topic = broker.SplitTenant(topic)
	if len(topic) < len(shortest) || topic[1] != 'a' {
		return 0, false
	}
	// Most topics are those of responses, and the last letter rules them out cheaply.
	if last := topic[len(topic)-1]; last != 'e' && last != 't' {
		return 0, false
	}
	r, ok := ParseTopic(string(topic))
	return store.ShardOf(r.Thing), ok
}

// topic returns the topic of the request, without the tenant's prefix.
func (r *Request) topic() string {
	if r.Name == "" {
		return "$aws/things/" + r.Thing + "/shadow/" + r.Operation
	}
	return "$aws/things/" + r.Thing + "/shadow/name/" + r.Name + "/" + r.Operation
}

// Shadows are the shadows of all tenants.
type Shadows struct {
	// shards reads and changes the stored data, on the nodes that own its shards.
	shards *shard.Service
	// requestOp runs an update or a deletion that has not come by MQTT.
	requestOp *shard.Op[Request, []byte]
	// importOp copies a shadow from another service.
	importOp *shard.Op[*Import, string]
	// expiryTimer removes what is left of a deleted shadow, its version number, after
	// versionRetentionSeconds.
	expiryTimer *shard.Timer

	// Rejected counts the MQTT requests that got an error.
	Rejected atomic.Int64
}

// New adds the operations on shadows.
func New(s *shard.Service) *Shadows {
	sh := &Shadows{shards: s}
	sh.requestOp = shard.NewOp(s, "shadow", func(tx *shard.Tx, r Request) ([]byte, error) {
		parsed, err := r.parsePayload()
		if err != nil {
			return nil, err
		}
		return sh.run(tx, &r, &parsed)
	})
	sh.importOp = shard.NewOp(s, "import-shadow", sh.importShadow)
	sh.expiryTimer = shard.NewTxTimer(s, "shadows", time.Hour,
		func(tx *shard.Tx) { sh.changeIndex(tx, func(map[string]int64) {}) })
	return sh
}

// Do runs a request that has not come by MQTT, and returns the response. A change is published.
func (sh *Shadows) Do(c iot.Call, r Request) ([]byte, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	if r.Operation != Get {
		return sh.requestOp.Do(c, r.Thing, r)
	}
	all, err := sh.ReadAll(c, r.Name, r.Thing)
	if err != nil {
		return nil, err
	}
	if all[0] == nil {
		return nil, r.notFoundError()
	}
	return all[0], nil
}

func (r *Request) check() error {
	if len(r.Payload) > maxRequest {
		return errTooLarge
	}
	if err := iot.ThingName.Check(r.Thing); err != nil {
		return err
	}
	if r.Name != "" {
		return iot.ShadowName.Check(r.Name)
	}
	return nil
}

// parsePayload parses the payload of the request. A deletion ignores one that it cannot read.
func (r *Request) parsePayload() (requestPayload, error) {
	parsed, err := parsePayload(r.Payload)
	if r.Operation == Delete {
		return parsed, nil
	}
	return parsed, err
}

func (r *Request) notFoundError() error {
	return iot.NotFound.Errorf("No shadow exists with name: '%s'", cmp.Or(r.Name, r.Thing))
}

// ReadAll returns the shadow with the given name for each thing, in the form of the response to
// get. The entry of a thing without this shadow is nil.
func (sh *Shadows) ReadAll(c iot.Call, name string, things ...string) ([][]byte, error) {
	all, err := documents.Of(name).LoadAll(sh.shards, c, things...)
	for i, data := range all {
		d, err := decode(data)
		if err != nil {
			return nil, err
		}
		all[i] = nil
		if d.deletedAt == 0 {
			all[i] = new(requestPayload).finishResponse(d.beginGetResponse(), clock.Now().Unix())
		}
	}
	return all, err
}

// Names returns the names of a thing's named shadows, in order, as of its last response or later.
func (sh *Shadows) Names(c iot.Call, thing string) ([]string, error) {
	sh.shards.AwaitCommit(c, thing)
	x, err := indexes.Read(sh.shards, c, thing)
	if x == nil {
		return []string{}, err
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(x.DeletedAt)),
		func(name string) bool { return x.DeletedAt[name] != 0 }), nil
}

var errThrottled = iot.Throttling.Errorf("Too many requests of this tenant wait, or their " +
	"responses exceed its share of memory_limit")

// Handle implements shard.Handler for the MQTT requests to shadows.
func (sh *Shadows) Handle(tx *shard.Tx, m *store.Message) {
	tenant, topic := broker.SplitTenant(m.Topic)
	r, _ := ParseTopic(topic)
	tx.Tenant = tenant
	tx.Key = r.Thing
	r.Payload = m.Payload
	parsed, err := r.parsePayload()
	if err == nil && tx.Throttled {
		err = errThrottled
	}
	if err == nil {
		_, err = sh.run(tx, &r, &parsed)
	}
	err = tx.RollbackOnError(err)
	if err != nil {
		e := iot.ErrorOf(err)
		// Encoding a string cannot fail.
		message, _ := json.Marshal(e.Message)
		tx.Publish(topic+"/rejected", parsed.finishResponse(
			fmt.Appendf(nil, `{"code":%d,"message":%s`, e.Kind.Status(), message), tx.Now.Unix()))
		sh.Rejected.Add(1)
	}
}

// run carries out a request, publishes the response on its accepted topic, and returns the
// response.
func (sh *Shadows) run(
	tx *shard.Tx, r *Request, parsed *requestPayload,
) (accepted []byte, _ error) {
	stored := documents.Of(r.Name).Load(tx)
	now := tx.Now.Unix()
	old, err := decode(stored)
	if old.deletedAt != 0 && old.deletedAt+versionRetentionSeconds <= now {
		old.version = 0
	}
	switch {
	case err != nil:
		return nil, err
	case r.Operation == Update:
		return sh.update(tx, r, parsed, &old, len(stored))
	case old.deletedAt != 0:
		return nil, r.notFoundError()
	case r.Operation == Get:
		accepted = old.beginGetResponse()
	default:
		if err := parsed.checkVersion(&old); err != nil {
			return nil, err
		}
		data, _ := (&document{version: old.version, deletedAt: now}).encode(0)
		tx.IgnoringLimits(func() {
			documents.Of(r.Name).Store(tx, data)
			sh.changeIndex(tx, func(deleted map[string]int64) { deleted[r.Name] = now })
		})
		accepted = strconv.AppendInt([]byte(`{"version":`), old.version, 10)
	}
	accepted = parsed.finishResponse(accepted, now)
	tx.Publish(r.topic()+"/accepted", accepted)
	return accepted, nil
}

// update merges a request into a shadow, and publishes to the topics accepted, documents and delta.
func (sh *Shadows) update(
	tx *shard.Tx, r *Request, parsed *requestPayload, old *document, oldSize int,
) ([]byte, error) {
	now := tx.Now.Unix()
	topic := r.topic()
	d, err := parsed.apply(old, now)
	if err != nil {
		return nil, err
	}
	data, size := d.encode(oldSize + len(r.Payload) + 64)
	if size > maxState {
		return nil, errTooLarge
	}
	if old.deletedAt != 0 {
		sh.addToIndex(tx, r.Name, oldSize > 0)
	}
	documents.Of(r.Name).Store(tx, data)
	accepted := make([]byte, 0, 2*len(r.Payload)+128)
	accepted = beginResponse(accepted, parsed.state, parsed.state, d.version)
	accepted = parsed.finishResponse(accepted, now)
	tx.Publish(topic+"/accepted", accepted)
	b := append(make([]byte, 0, 3*(oldSize+len(data))+128), `{"previous":`...)
	if old.deletedAt != 0 {
		b = append(b, "null"...)
	} else {
		b = beginResponse(b, &old.state, &old.state, old.version)
		b = append(b, '}')
	}
	b = append(b, `,"current":`...)
	b = beginResponse(b, &d.state, &d.state, d.version)
	b = append(b, '}')
	tx.Publish(topic+"/documents", parsed.finishResponse(b, now))
	publishDelta(tx, topic, &d, parsed)
	return accepted, nil
}

// publishDelta publishes the differences between the desired and the reported state, if there are
// any. topic is that of the update.
func publishDelta(tx *shard.Tx, topic string, d *document, parsed *requestPayload) {
	if delta, differs := d.delta(); differs {
		response := beginResponse(nil, &delta, &delta, d.version)
		tx.Publish(topic+"/delta", parsed.finishResponse(response, tx.Now.Unix()))
	}
}

// Purge removes the shadows of a tenant.
func (sh *Shadows) Purge(c iot.Call) error {
	purgeIndexed := func(thing string, x *index) error {
		var failure iot.FirstError
		for name := range x.DeletedAt {
			failure.Add(documents.Of(name).Remove(sh.shards, c, thing))
			failure.Add(imports.Of(name).Remove(sh.shards, c, thing))
		}
		return failure.Err()
	}
	var failure iot.FirstError
	failure.Add(documents.Of("").Purge(sh.shards, c, nil))
	failure.Add(indexes.Purge(sh.shards, c, purgeIndexed))
	failure.Add(imports.Of("").Purge(sh.shards, c, nil))
	return failure.Err()
}
