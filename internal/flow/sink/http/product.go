package http

import (
	"bytes"
	"context"
	"net/http"

	"github.com/uniomq/unio/internal/flow/sink"
)

// Products describes the keys.
func Products() []sink.Product {
	headers := sink.Optional("headers", "Headers", map[string]string{"X-Site": "plant"})
	product := func(name, format, example string, action ...sink.ProductKey) sink.Product {
		address := sink.Required("url", "URL", example)
		address.Secret = format == "" // a webhook's URL is often its password
		return sink.Product{
			Name: name, Type: "http", Format: format,
			Connector: []sink.ProductKey{
				address, sink.UsernameKey, sink.PasswordKey, sink.TokenKey, headers.Hidden(),
			},
			Action: append(action, sink.Optional("batch", "Batch size", formats[format].most)),
		}
	}
	body := sink.BodyKey("body")
	return []sink.Product{
		product("Webhook", "", "https://example.com/hook", body, headers,
			sink.Optional("method", "Method", "POST"), sink.Optional("path", "Path", "")),
		product("InfluxDB", "influxdb", "http://host:8086/api/v2/write?org=home&bucket=mqtt",
			sink.Required("body", "Line", "readings,client=${clientid} temp=${temp}")),
		product("ClickHouse", "clickhouse",
			"http://host:8123/?query=INSERT+INTO+readings+FORMAT+JSONEachRow", body),
		product("Elasticsearch", "elasticsearch", "http://host:9200/readings/_bulk", body),
		product("Loki", "loki", "http://host:3100/loki/api/v1/push", body,
			sink.Optional("labels", "Labels", map[string]string{"job": "mqtt"})),
		product("Splunk", "splunk", "https://host:8088/services/collector/event", body),
	}
}

// Ping implements sink.Pinger.
func (c *connector) Ping(ctx context.Context) (bool, error) {
	if c.format != formats["influxdb"] {
		return false, c.Connect(ctx, c.url)
	}
	// a write without points
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url.String(), http.NoBody)
	if err != nil {
		return false, sink.WithoutURL(err)
	}
	r.Header = c.header.Clone()
	a, err := c.Do(r)
	if err != nil || a.Status == http.StatusBadRequest && bytes.Contains(a.Body, []byte("points")) {
		return false, err // it only objects to that
	}
	return true, a.Err()
}
