package flow

import (
	"slices"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/flow/sink/amqp"
	"github.com/uniomq/unio/internal/flow/sink/aws"
	"github.com/uniomq/unio/internal/flow/sink/file"
	"github.com/uniomq/unio/internal/flow/sink/http"
	"github.com/uniomq/unio/internal/flow/sink/kafka"
	"github.com/uniomq/unio/internal/flow/sink/nats"
	"github.com/uniomq/unio/internal/flow/sink/prometheus"
	"github.com/uniomq/unio/internal/flow/sink/redis"
	"github.com/uniomq/unio/internal/flow/sink/sql"
)

// Kinds are the connectors that files with flows may have, by their types.
var Kinds = map[string]sink.Kind{
	flowfile.Publish: newPublisher,
	"amqp":           amqp.New,
	"dynamodb":       aws.Kind("dynamodb"),
	"kinesis":        aws.Kind("kinesis"),
	"lambda":         aws.Kind("lambda"),
	"sns":            aws.Kind("sns"),
	"s3":             aws.Kind("s3"),
	"sqs":            aws.Kind("sqs"),
	"file":           file.New,
	"http":           http.New,
	"kafka":          kafka.New,
	"nats":           nats.New,
	prometheus.Type:  prometheus.New,
	"redis":          redis.New,
	"sql":            sql.New,
}

// Products returns the forms of the connectors that the API can make.
func Products() []sink.Product {
	all := slices.Concat(http.Products(), sql.Products(), kafka.Products(), redis.Products(),
		nats.Products(), amqp.Products(), aws.Products())
	for i := range all {
		all[i].Connector = append(all[i].Connector, sink.ProxyKey,
			sink.Optional("proxy_password", "Proxy password", "").Hidden())
	}
	return append(all, prometheus.Products()...) // It connects to nobody, so it has no proxy.
}
