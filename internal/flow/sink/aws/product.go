package aws

import (
	"context"
	"net/url"

	"github.com/uniomq/unio/internal/flow/sink"
)

// Products describes the keys.
func Products() []sink.Product {
	product := func(name, service string, action ...sink.ProductKey) sink.Product {
		return sink.Product{Name: name, Type: service, Action: action, Connector: []sink.ProductKey{
			sink.Required("region", "Region", "eu-west-1"),
			sink.Required("access_key_id", "Access key ID", "AKIA..."),
			sink.Required("secret_access_key", "Secret access key", "...").Hidden(),
			sink.Optional("url", "Endpoint, if not AWS", ""),
		}}
	}
	body := sink.BodyKey("body")
	return []sink.Product{
		product("Amazon Kinesis", "kinesis", sink.Required("stream", "Stream", "plant"),
			sink.Optional("key", "Partition key", "${clientid}"), body),
		product("Amazon DynamoDB", "dynamodb", sink.Required("table", "Table", "readings")),
		product("Amazon SQS", "sqs", sink.Required("queue_url", "Queue URL",
			"https://sqs.eu-west-1.amazonaws.com/123456789012/plant"), body),
		product("Amazon SNS", "sns", sink.Required("target_arn", "Topic ARN",
			"arn:aws:sns:eu-west-1:123456789012:plant"), body),
		product("AWS Lambda", "lambda", sink.Required("function", "Function", "plant"), body),
		product("Amazon S3", "s3", sink.Required("bucket", "Bucket", "plant"),
			sink.Required("key", "Object key", "${id}"), body),
	}
}

// Ping implements sink.Pinger.
func (c *connector) Ping(ctx context.Context) (bool, error) {
	u, err := url.Parse(c.url)
	if err != nil {
		return false, sink.WithoutURL(err)
	}
	return false, c.Connect(ctx, u)
}
