package config

import (
	"net/url"
	"strconv"
	"strings"
)

// OTLP holds the options otlp_...
type OTLP struct {
	URL string // for spans; empty: none are sent
	// SampleRatio is the share of messages and logins that are traced, from 0 to 1, unless the
	// client decides.
	SampleRatio float64
	HeaderFile  string // with headers for the requests; may be empty
}

// otlpOptions are the options about OpenTelemetry; docs/tracing.md shows how to use them.
var otlpOptions = []Option{
	{
		Name: "otlp_endpoint", Kind: Text,
		Doc: "The URL of an OpenTelemetry collector that accepts OTLP over HTTP, such as " +
			"http://localhost:4318. The broker then sends it trace spans for messages and logins.",
		set: func(t *target, v value) error { return setEndpoint(&t.cfg.OTLP, v.text) },
	},
	brokerText("otlp_header_file", "A file with headers for the requests to otlp_endpoint, for "+
		"example with a token. Each line has the form NAME: VALUE.",
		func(c *Config) *string { return &c.OTLP.HeaderFile }),
	{
		Name: "otlp_sample_ratio", Kind: Fields, Syntax: "a number from 0 to 1", Default: "1",
		Doc: "The fraction of messages and logins that are sampled: 0.01 for one in a hundred. " +
			"If a client sends a traceparent, the sampling decision in that traceparent applies " +
			"instead.",
		set: func(t *target, v value) error {
			ratio, err := strconv.ParseFloat(v.text, 64)
			if err != nil || !(ratio >= 0 && ratio <= 1) {
				return expected("a number from 0 to 1, not %q", v.text)
			}
			t.cfg.OTLP.SampleRatio = ratio
			return nil
		},
	},
}

// tracesPath is where a collector accepts spans.
const tracesPath = "/v1/traces"

// setEndpoint sets the URL for spans. As OTEL_EXPORTER_OTLP_ENDPOINT does in other programs, the
// text may name only the collector.
func setEndpoint(o *OTLP, text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return expected("a URL such as http://localhost:4318")
	}
	if u.Path = strings.TrimSuffix(u.Path, "/"); !strings.HasSuffix(u.Path, tracesPath) {
		u.Path += tracesPath
	}
	return setOnce(&o.URL, u.String())
}
