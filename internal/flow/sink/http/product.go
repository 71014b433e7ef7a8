package http

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"time"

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
	text := sink.Optional("text", "Text (default: a sentence for a problem or for silence)", "")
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
		{
			Name: "ntfy", Type: "http", Format: "ntfy",
			Connector: []sink.ProductKey{
				sink.Required("url", "URL of the topic", "https://ntfy.sh/secret-topic").Hidden(),
				sink.TokenKey, sink.UsernameKey, sink.PasswordKey,
			},
			Action: []sink.ProductKey{
				text, sink.Optional("title", "Title", ""),
				sink.Optional("priority", "Priority (1 to 5)", 3),
			},
		},
		{
			Name: "Slack", Type: "http", Format: "slack", Action: []sink.ProductKey{text},
			Connector: []sink.ProductKey{sink.Required("url", "URL of the incoming webhook",
				"https://hooks.slack.com/services/T0/B0/XXXX").Hidden()},
		},
		{
			Name: "Telegram", Type: "http", Format: "telegram", Action: []sink.ProductKey{text},
			Connector: []sink.ProductKey{
				sink.Required("token", "Token of the bot", "123456:ABC-DEF").Hidden(),
				sink.Required("chat_id", "Chat ID", "-1001234567890"),
				sink.Optional("url", "Server, if it is your own", TelegramURL),
			},
		},
	}
}

// SendTest implements sink.TestSender. A webhook gets an object like that of a problem.
func (c *connector) SendTest(ctx context.Context) error {
	if c.format != formats[""] {
		return sink.ErrNoTestMessage
	}
	body, err := json.Marshal(map[string]any{
		"event": "test", "text": testText, "summary": testText, "timestamp": time.Now().UnixMilli(),
	})
	if err != nil {
		return err
	}
	a, err := c.Call(ctx, body)
	if err != nil {
		return err
	}
	return a.Err()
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
