package pins

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/stream/bucket"
	"github.com/uniomq/unio/topic"
)

// maxPins bounds the document, and the queries that each open Overview sends to the streams.
const maxPins = 12

// NewPin says what to pin.
type NewPin struct {
	Filter string   `json:"filter" minLength:"1" maxLength:"1000" doc:"a topic or a topic filter"`
	Fields []string `json:"fields" minItems:"1" maxItems:"8" uniqueItems:"true" nullable:"false" doc:"the paths of numbers in a JSON payload, such as climate.temperature; a dot is the payload itself"`
}

type pinPath struct {
	ID string `path:"id" maxLength:"64"`
}

// Routes adds the operations about pins. The operators of tenants have no Overview, so none of the
// operations is open to them.
func (f *Feature) Routes(a *admin.API, _ *fanout.Nodes) {
	const tag = "Numbers"
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/pins", "list-pins", tag,
		"List the charts that are pinned to the console's Overview"), f.list)
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodPost, "/pins", "pin-chart", tag,
		"Pin the chart of a topic to Overview, unless it is pinned already"), f.pin)
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodDelete, "/pins/{id}",
		"unpin-chart", tag, "Remove a chart from Overview"), f.unpin)
}

func (f *Feature) list(ctx context.Context, _ *struct{}) (*admin.Items[Pin], error) {
	all := slices.Clone(f.current.Load().Pins)
	if !admin.CallerOf(ctx).May(accounts.ReadPayloads) {
		for i := range all {
			all[i].Fields = nil // The names of fields are parts of payloads.
		}
	}
	return admin.ItemsOf(all), nil
}

func (f *Feature) pin(ctx context.Context, in *struct{ Body NewPin }) (*struct{ Body Pin }, error) {
	admin.Note(ctx, slog.String("filter", in.Body.Filter))
	if err := in.Body.check(); err != nil {
		return nil, err
	}
	var pinned Pin
	err := f.edit(func(c *content) (err error) {
		pinned, err = c.add(in.Body)
		return err
	})
	if err != nil {
		return nil, problemOf(err)
	}
	admin.Note(ctx, slog.String("pin", pinned.ID))
	return &struct{ Body Pin }{pinned}, nil
}

func (f *Feature) unpin(ctx context.Context, in *pinPath) (*struct{}, error) {
	admin.Note(ctx, slog.String("pin", in.ID))
	var removed Pin
	err := f.edit(func(c *content) (err error) {
		removed, err = c.remove(in.ID)
		return err
	})
	if err != nil {
		return nil, problemOf(err)
	}
	admin.Note(ctx, slog.String("filter", removed.Filter))
	return nil, nil
}

func problemOf(err error) error {
	if problem := admin.Disagreement(err); problem != nil {
		return problem
	}
	return err
}

// check finds the mistakes that the description of the API cannot express.
func (p *NewPin) check() error {
	if err := topic.ValidFilter(p.Filter); err != nil {
		return admin.Invalid("body.filter", "expected a topic or a topic filter: "+err.Error())
	}
	for i, field := range p.Fields {
		if field == "" || len(field) > bucket.MaxFieldBytes {
			return admin.Invalid(fmt.Sprintf("body.fields[%d]", i),
				fmt.Sprintf("expected a dot, or a path of at most %d bytes", bucket.MaxFieldBytes))
		}
	}
	return nil
}

// add returns the pin of a chart. It makes a new one unless the chart has one.
func (c *content) add(wanted NewPin) (Pin, error) {
	for _, p := range c.Pins {
		if p.Filter == wanted.Filter && slices.Equal(p.Fields, wanted.Fields) {
			return p, nil
		}
	}
	if len(c.Pins) >= maxPins {
		return Pin{}, admin.NewProblem(http.StatusConflict, "too_many_pins",
			fmt.Sprintf("Overview has room for %d pinned charts: unpin one first", maxPins))
	}
	p := Pin{ID: rand.Text(), Filter: wanted.Filter, Fields: wanted.Fields}
	c.Pins = append(c.Pins, p)
	return p, nil
}

func (c *content) remove(id string) (Pin, error) {
	i := slices.IndexFunc(c.Pins, func(p Pin) bool { return p.ID == id })
	if i < 0 {
		return Pin{}, admin.NotFound("unknown_pin", "no pinned chart has this id")
	}
	removed := c.Pins[i]
	c.Pins = slices.Delete(c.Pins, i, i+1)
	return removed, nil
}
