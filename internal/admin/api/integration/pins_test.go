package integration_test

import (
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	adminclient "github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/stream/pins"
)

func (d *desk) pinsFor(c *adminclient.Client) []pins.Pin {
	d.t.Helper()
	var list struct{ Items []pins.Pin }
	if err := c.Do(d.t.Context(), http.MethodGet, "/pins", nil, nil, &list); err != nil {
		d.t.Fatal(err)
	}
	return list.Items
}

func TestAChartIsPinnedOnceAndRemoved(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	var pin pins.Pin
	for range 2 {
		chart := pins.NewPin{Filter: "home/+", Fields: []string{"temperature", "."}}
		d.do(http.MethodPost, "/pins", chart, &pin)
	}
	if got := d.pinsFor(d.operator); !reflect.DeepEqual(got, []pins.Pin{pin}) {
		t.Errorf("got %v, want %v", got, pin)
	}
	withoutFields := []pins.Pin{{ID: pin.ID, Filter: "home/+"}}
	if got := d.pinsFor(d.key("clients:read")); !reflect.DeepEqual(got, withoutFields) {
		t.Errorf("a viewer gets %v", got)
	}
	if got := d.pinsFor(d.operator); len(got[0].Fields) != 2 {
		t.Errorf("after a viewer has asked: %v", got)
	}
	d.do(http.MethodDelete, "/pins/"+pin.ID, nil, nil)
	d.refused(d.operator, http.MethodDelete, "/pins/"+pin.ID, "unknown_pin")
	if got := d.pinsFor(d.operator); len(got) > 0 {
		t.Errorf("%v is left", got)
	}
}

func TestPinsAreBounded(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	one := []string{"a"}
	for i := range 12 {
		d.do(http.MethodPost, "/pins", pins.NewPin{Filter: fmt.Sprint(i), Fields: one}, nil)
	}
	for want, chart := range map[string]pins.NewPin{
		"unpin one first":   {Filter: "a", Fields: one},
		"a topic filter":    {Filter: "a/#/b", Fields: one},
		"length <= 1000":    {Filter: strings.Repeat("a", 1001), Fields: one},
		"length >= 1":       {Filter: "a", Fields: []string{}},
		"length <= 8":       {Filter: "a", Fields: strings.Split("abcdefghi", "")},
		"at most 256 bytes": {Filter: "a", Fields: []string{strings.Repeat("a", 257)}},
	} {
		err := d.operator.Do(t.Context(), http.MethodPost, "/pins", nil, chart, nil)
		p, ok := errors.AsType[*adminclient.Problem](err)
		if !ok || !strings.Contains(p.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
