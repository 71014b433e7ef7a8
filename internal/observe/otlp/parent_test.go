package otlp

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

func TestOnlyAValidTraceparentCounts(t *testing.T) {
	t.Parallel()
	const good = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	for value, want := range map[string]string{
		good:                               good,
		"cc" + good[2:] + "-more":          good,
		good[:53] + "03":                   good, // flags that are not known yet
		good[:53] + "00":                   good[:53] + "00",
		good + "-more":                     "",
		"ff" + good[2:]:                    "",
		"cc" + good[2:] + "more":           "",
		strings.ToUpper(good):              "",
		good[:54]:                          "",
		"":                                 "",
		strings.Replace(good, "a", "g", 1): "",
		good[:3] + strings.Repeat("0", 32) + good[35:]:  "",
		good[:36] + strings.Repeat("0", 16) + good[52:]: "",
		strings.ReplaceAll(good, "-", "_"):              "",
	} {
		var p parent
		p.parse([]byte(value))
		if got := p.String(); p.exists() != (want != "") || want != "" && got != want {
			t.Errorf("%s: got %s", value, got)
		}
	}
}

func TestOtherPropertiesStayAsTheyAre(t *testing.T) {
	t.Parallel()
	var p mqtt.Properties
	p.SetCorrelationData([]byte("\x26\x00\x0btraceparent\x00\x01x")) // looks like a user property
	p.AddUser("a", "traceparent")
	p.SetContentType("text")
	before := p.AppendForwarded(nil)
	if got := parentIn(before); got.exists() {
		t.Errorf("found %v", got)
	}
	now := parent{trace: [16]byte{1}, span: [8]byte{2}, sampled: true}
	once := withParent(before, &now)
	if got := parentIn(once); got != now {
		t.Errorf("got %v", got)
	}
	now.span[0] = 3
	twice := withParent(once, &now)
	p.AddUser("traceparent", now.String())
	if want := p.AppendForwarded(nil); string(twice) != string(want) {
		t.Errorf("got  %q\nwant %q", twice, want)
	}
}

func TestTheEnvironmentNamesTheService(t *testing.T) {
	host := func() map[string]string {
		all := map[string]string{}
		for _, a := range resourceOf("1").Attributes {
			all[a.Key] = a.Value.GetStringValue()
		}
		return all
	}
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "service.name=a, deployment.environment = my%20house,x,=")
	if got := host(); got["service.name"] != "a" || got["deployment.environment"] != "my house" {
		t.Error(got)
	}
	t.Setenv("OTEL_SERVICE_NAME", "b")
	if got := host(); got["service.name"] != "b" || got["service.version"] != "1" {
		t.Error(got)
	}
}

func TestAMessageWithoutSpansCostsNoMemory(t *testing.T) {
	s := New(slog.New(slog.DiscardHandler), func() string { return "" })
	m := &broker.Passage{Topic: []byte("t"), Properties: []byte("\x03\x00\x04text")}
	if n := testing.AllocsPerRun(100, func() {
		if s.Publish(m) != nil {
			t.Error("a span, although the ratio is 0")
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
