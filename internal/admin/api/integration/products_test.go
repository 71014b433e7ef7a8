package integration_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestTheExamplesOfEachProductAreAccepted(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	fill := func(keys flow.Keys, form []sink.ProductKey, all bool) flow.Keys {
		for _, k := range form {
			if k.Required || all && k.Example != "" {
				keys[k.Key] = k.Example
			}
		}
		return keys
	}
	for i, p := range flow.Products() {
		name, keys := fmt.Sprint("c", i), fill(flow.Keys{"type": p.Type}, p.Connector, false)
		if p.Format != "" {
			keys["format"] = p.Format
		}
		d.do("PUT", "/connectors/"+name, keys, nil)
		d.do("PUT", "/flows/"+name, flow.Definition{
			SQL:     "SELECT clientid, id, payload.temp AS temp FROM 'unused'",
			Actions: []flow.Keys{fill(flow.Keys{"connector": name}, p.Action, true)},
		}, nil)
	}
}

func TestAConnectorIsReadBackWithoutSecrets(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	for _, c := range []struct{ format, path, withheld string }{
		{"", "/hook", "token url"},
		{"influxdb", "/write?db=a", "token"},
		{"influxdb", "/write?db=a&p=secret", "token url"},
	} {
		d.do("PUT", "/connectors/c", flow.Keys{
			"type": "http", "format": c.format, "url": "http://127.0.0.1" + c.path, "token": "t",
		}, nil)
		var got flow.ConnectorForm
		d.do("GET", "/connectors/c", nil, &got)
		if strings.Join(got.Withheld, " ") != c.withheld || len(got.Keys)+len(got.Withheld) != 4 {
			t.Errorf("%v: got %v", c, got)
		}
	}
}

func TestAFlowThatMayReadNothingIsRefused(t *testing.T) {
	t.Parallel()
	d := start(t, func(cfg *config.Config) {
		cfg.Listeners[0].ACLFile = testenv.WriteFile(t, filepath.Join(t.TempDir(), "acl"),
			"pattern write out\npattern read home/%u/#\npattern deny home/+/secret/#")
	})
	for filter, accepted := range map[string]bool{
		"home/#": true, "+/+/temp": true, "plant/#": false, "home/bob/#": false,
		"home/ann/secret/+": false,
	} {
		err := d.operator.Do(t.Context(), "PUT", "/flows/f", nil, flow.Definition{
			SQL: "SELECT * FROM '" + filter + "'", User: "ann",
			Actions: []flow.Keys{{"topic": "out"}},
		}, nil)
		if accepted != (err == nil) || err != nil && !strings.Contains(err.Error(), "not read") {
			t.Errorf("%s: %v", filter, err)
		}
	}
}
