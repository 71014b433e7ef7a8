package world

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// object is a stream, a queue or a flow as the operator wants it. world.mu guards it.
type object struct {
	*history.Object
	edits int
}

func newObject(o *plan.Object) *object {
	recorded := &history.Object{
		Object: o, Requested: history.Never, Created: history.Never, Deleted: history.Never,
	}
	if !o.Late {
		recorded.Requested, recorded.Created = -history.Never, -history.Never
	}
	return &object{Object: recorded}
}

func (o *object) isWanted() bool {
	return o.Requested != history.Never && o.Deleted == history.Never
}

// path returns the path of the object in the API, with something appended to its name.
func (o *object) path(suffix string) string {
	path := fmt.Sprintf("/%ss/%s%s?", o.Kind, o.Name, suffix)
	if o.Space.IsTenant() {
		path += "tenant=" + string(o.Space)
	}
	return path
}

type keys = map[string]any

// definition returns the keys of the object. Each edit changes one that does not matter.
func (o *object) definition() keys {
	d := keys{"max_age": fmt.Sprint(7+o.edits, "d"), "max_bytes": "100M"}
	switch o.Kind {
	case plan.Flow:
		return o.flowDefinition()
	case plan.Queue:
		d["filter"], d["refuse_qos0"] = o.Filter, false // Some clients take a glance at it.
	case plan.Stream:
		d["filters"] = []string{o.Filter}
	}
	for key, value := range map[string]int{
		"keep": o.Keep, "partitions": o.Partitions, "max_messages": o.MaxMessages,
	} {
		if value > 0 {
			d[key] = value
		}
	}
	return d
}

func (o *object) flowDefinition() keys {
	d, fields := keys{}, "payload, topic"
	action := keys{"timeout": fmt.Sprint(5+o.edits, "s"), "store_qos0": o.StoreQoS0}
	if o.Mode != plan.Republish {
		action["connector"] = o.Name
	}
	if o.Batch > 0 {
		action["batch"] = o.Batch
	}
	switch o.Mode {
	case plan.Republish:
		maps.Copy(action, keys{"topic": o.OutputPrefix() + "${topic}", "payload": "${payload}"})
	case plan.Webhook:
		action["body"] = "${payload}"
		if o.Toggles && o.edits%2 == 1 {
			d["changes"] = true
		}
	case plan.Changes:
		d["changes"], fields = true, "payload.v AS v, topic"
	case plan.Throttle:
		d["throttle"], fields = plan.ThrottlePeriod.String(), "payload.v AS v, topic"
	case plan.Window:
		d["window"], fields = plan.WindowLength.String(), "payload.v AS v"
	case plan.Silence:
		d["silence"], fields = plan.SilencePeriod.String(), "payload.v AS v"
	}
	d["sql"] = fmt.Sprintf("SELECT %s FROM %q", fields, o.Filter)
	if o.OnlyEven {
		d["sql"] = fmt.Sprint(d["sql"], " WHERE payload.v = 0 OR payload.v = 2")
	}
	if o.InFile {
		d["action"] = []keys{action}
	} else {
		d["actions"], d["user"] = []keys{action}, "flows"
	}
	return d
}

// flowFile returns the text of a site's flow file.
func (w *world) flowFile(site int) ([]byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.emptyFlowFiles[site] > 0 {
		return nil, nil
	}
	file := map[string]keys{"connector": {}}
	for _, o := range w.objects {
		if o.Kind == plan.Flow && o.Mode != plan.Republish {
			url := fmt.Sprintf("http://%s/%s", addressOf(webhookAddresses, 0), o.Name)
			file["connector"][o.Name] = keys{"type": "http", "url": url}
		}
		if !o.InFile || o.Site != site || !o.isWanted() {
			continue
		}
		if file[string(o.Kind)] == nil {
			file[string(o.Kind)] = keys{}
		}
		file[string(o.Kind)][o.Name] = o.definition()
	}
	w.addLoginStreams(file, site)
	return toml.Marshal(file)
}

// furnish waits until a site runs, and creates its tenants and the objects that are in no file.
func (w *world) furnish(site int) error {
	members := w.members(site)
	api := members[0].api
	err := poll(500*time.Millisecond, 2*time.Minute, func() error { return checkCopies(members) })
	if err == nil && len(members) > 1 {
		err = rebalance(api)
	}
	if err == nil && w.plan.Setup.Tenants {
		const limits = "limit per=tenant stream_bytes=10G"
		err = errors.Join(
			api.call(http.MethodPost, "/tenants", keys{"name": plan.QuietTenant, "limits": limits},
				nil),
			api.call(http.MethodPost, "/tenants", keys{
				"name": plan.NoisyTenant, "limits": limits + " messages=20/s over=refuse",
			}, nil))
	}
	for _, planned := range w.plan.Objects {
		if o := w.objects[planned.Name]; err == nil && o.Site == site && !o.InFile && !o.Late {
			err = w.apply(o, 0)
		}
	}
	return err
}

// checkCopies returns nil if all nodes run, and have all the data.
func checkCopies(members []*node) error {
	for _, n := range members {
		if n.serving() == nil {
			return fmt.Errorf("%v has not started", n)
		}
	}
	for _, n := range members[1:] {
		info, err := members[0].api.find(n)
		if err != nil {
			return err
		}
		if info.Copies < 100 {
			return fmt.Errorf("%v has %d %% of the data", n, info.Copies)
		}
	}
	return nil
}

// rebalance spreads the sessions evenly, and waits until they have moved.
func rebalance(api *adminClient) error {
	defer time.Sleep(2 * time.Second)
	return api.call(http.MethodPost, "/nodes/rebalance", nil, nil)
}

// apply makes the servers have an object as the operator now wants it.
func (w *world) apply(o *object, node int) error {
	if o.InFile {
		return w.reloadSite(o.Site)
	}
	return w.insist(o.Site, node, func(api *adminClient) error {
		var definition keys
		w.record(func(*history.History) {
			if o.isWanted() {
				definition = o.definition()
			}
		})
		if definition != nil {
			return api.call(http.MethodPut, o.path(""), definition, nil)
		}
		err := api.call(http.MethodDelete, o.path(""), nil, nil)
		if hasStatus(err, http.StatusNotFound) {
			return nil
		}
		return err
	})
}

// reloadSite reloads one node after the other.
func (w *world) reloadSite(site int) (err error) {
	for _, n := range w.members(site) {
		err = errors.Join(err, poll(time.Second, operatorPatience, func() error {
			if !n.isEnlisted() {
				return nil
			}
			return n.reload()
		}))
	}
	return err
}

// changeObject creates, edits or deletes an object.
func (w *world) changeObject(s plan.Step) error {
	o, now, applies := w.objects[s.Object], w.now(), false
	w.record(func(*history.History) {
		switch {
		case s.Do == plan.Create && o.Requested == history.Never:
			o.Requested, applies = now, true
		case s.Do == plan.Edit && o.isWanted() && o.Created <= now:
			o.edits, applies = o.edits+1, true
		case s.Do == plan.Delete && o.isWanted() && o.Created <= now:
			o.Deleted, applies = now, true
		}
	})
	if !applies {
		return errSkipped
	}
	if err := w.apply(o, s.Node); err != nil {
		return err
	}
	now = w.now()
	w.record(func(*history.History) { o.Created = min(o.Created, now) })
	return nil
}

// emptyFlowFile saves an empty flow file, reloads, and later puts the right one back.
func (w *world) emptyFlowFile(site int, length time.Duration) error {
	from := w.now()
	w.record(func(*history.History) { w.emptyFlowFiles[site]++ })
	for _, n := range w.members(site) {
		_ = n.reload() // The server does well to refuse the file.
	}
	time.Sleep(length)
	w.record(func(*history.History) { w.emptyFlowFiles[site]-- })
	err := w.reloadSite(site)
	absence := history.Period{From: from, To: w.now()}
	w.record(func(h *history.History) {
		for _, o := range h.Objects {
			if o.InFile && o.Site == site {
				o.Absences = append(o.Absences, absence)
			}
		}
	})
	return err
}
