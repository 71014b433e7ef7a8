package flows

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang"
)

func (im *importer) addAWS(rule object, name, region string) {
	name = cmp.Or(rule.text("ruleName"), name)
	rule.ignore("createdAt")
	if version := rule.text("awsIotSqlVersion"); version == "2015-10-08" {
		im.leave("%s: check the statement: flows follow the SQL of 2016-03-23, not of %s",
			cmp.Or(name, "rule"), version)
	}
	if sql := rule.text("sql"); sql != "" {
		rule["sql"] = sql
		if s, err := lang.Parse(sql, lang.AWS); err == nil && !s.HasFrom() && name == "" {
			im.leave("rule: give the flow the name that devices publish to, in $aws/rules/NAME")
		}
	}
	im.add(rule, name, "aws", take[bool](rule, "ruleDisabled"), func(name string, a object) keys {
		for kind := range a { // there is one
			return im.fromAWS(name, region, kind, a.inner(kind))
		}
		return nil
	})
}

var server = regexp.MustCompile(`^\w+://(?:\$\{[^}]*\}|[^/?])*`)

func (im *importer) fromAWS(name, region, kind string, a object) (to keys) {
	// fixed takes a text that must be the same for all messages here
	fixed := func(key, text string) string {
		if strings.Contains(text, "${") {
			im.leave("connector %s: %s cannot be a template: write one action for each value of %s",
				name, key, text)
		}
		return text
	}
	a.ignore("roleArn", "confirmationUrl") // the connector says what it needs to log in
	kind = strings.ToLower(kind)
	connector := keys{"type": kind, "region": region}
	switch kind {
	case "republish":
		return republish(a)
	case "http":
		url := a.text("url")
		connector = keys{"type": kind, "url": fixed("the host", server.FindString(url))}
		to = keys{"path": server.ReplaceAllString(url, ""), "headers": pairs(a, "headers")}
	case "kafka":
		servers := strings.Split(a.inner("clientProperties").text("bootstrap.servers"), ",")
		a.inner("clientProperties").ignore("key.serializer", "value.serializer")
		connector = keys{"type": kind, "servers": servers, "tls": true}
		to = keys{"topic": a.text("topic"), "key": a.text("key"), "headers": pairs(a, "headers")}
		im.leave("connector %s: add its credentials", name)
	case "kinesis":
		to = keys{"stream": fixed("stream", a.text("streamName")), "key": a.text("partitionKey")}
	case "s3":
		to = keys{"bucket": fixed("bucket", a.text("bucketName")), "key": a.text("key")}
	case "sqs":
		if take[bool](a, "useBase64") {
			return nil
		}
		to = keys{"queue_url": fixed("queue_url", a.text("queueUrl"))}
	case "dynamodbv2":
		connector["type"] = "dynamodb"
		to = keys{"table": fixed("table", a.inner("putItem").text("tableName"))}
	default:
		return nil
	}
	im.Connectors[name], to["connector"] = connector, name
	return to
}

func republish(a object) keys {
	topic, headers := a.text("topic"), a.inner("headers")
	if strings.HasPrefix(topic, "$$") { // so a reserved topic is written
		topic = topic[1:]
	}
	return keys{
		"topic": topic, "qos": int(take[float64](a, "qos")),
		"content_type":    constant(headers, "contentType"),
		"user_properties": pairs(headers, "userProperties"),
	}
}

// pairs takes a list of keys with values. Those that a table cannot hold stay in the list.
func pairs(o object, key string) keys {
	all := make(keys)
	var rest []any
	for _, item := range take[[]any](o, key) {
		pair, _ := item.(map[string]any)
		if name := constant(pair, "key"); name == "" || all[name] != nil {
			rest = append(rest, item)
		} else {
			all[name] = object(pair).text("value")
		}
	}
	if rest != nil {
		o[key] = rest
	}
	return all
}
