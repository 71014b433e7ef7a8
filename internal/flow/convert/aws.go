package convert

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

func (f *File) addAWS(rule object, name, region string) {
	name = cmp.Or(rule.text("ruleName"), name)
	rule.ignore("createdAt")
	if version := rule.text("awsIotSqlVersion"); version == "2015-10-08" {
		f.leave("%s: check the statement: flows follow the SQL of 2016-03-23, not of %s",
			cmp.Or(name, "rule"), version)
	}
	if sql := rule.text("sql"); sql != "" {
		rule["sql"] = sql
		if s, err := lang.Parse(sql, lang.AWS); err == nil && !s.HasFrom() && name == "" {
			f.leave("rule: give the flow the name that devices publish to, in $aws/rules/NAME")
		}
	}
	f.add(rule, name, "aws", take[bool](rule, "ruleDisabled"), func(name string, a object) keys {
		for kind := range a { // there is one
			return f.addAWSAction(name, region, kind, a.inner(kind))
		}
		return nil
	})
}

// addAWSAction returns an action, and adds its connector under a name.
func (f *File) addAWSAction(name, region, kind string, a object) keys {
	to := fromAWS(kind, a)
	if to.action == nil || to.connector == nil {
		return to.action
	}
	for _, problem := range to.problems {
		f.leave("connector %s: %s", name, problem)
	}
	switch to.connector["type"] {
	case "http":
	case "kafka":
		f.leave("connector %s: add its credentials", name)
	default:
		to.connector["region"] = region
	}
	f.Connectors[name], to.action["connector"] = to.connector, name
	return to.action
}

var server = lazyregexp.New(`^\w+://(?:\$\{[^}]*\}|[^/?])*`)

// awsAction is an action of AWS IoT after its conversion.
type awsAction struct {
	// action is nil if Unio has no action of this kind.
	action keys
	// connector has what the rule says about the target. It is nil for republish.
	connector keys
	// problems are the values that Unio cannot use.
	problems []string
}

// fixed returns a text, and notes a problem unless it is the same for all messages.
func (to *awsAction) fixed(key, text string) string {
	if strings.Contains(text, "${") {
		to.problems = append(to.problems, fmt.Sprintf(
			"%s cannot be a template: write one action for each value of %s", key, text))
	}
	return text
}

// fromAWS converts an action of a kind such as sqs. It leaves in a what it has not converted.
func fromAWS(kind string, a object) (to awsAction) {
	a.ignore("roleArn", "confirmationUrl") // The connector says what it needs to log in.
	kind = strings.ToLower(kind)
	to.connector = keys{"type": kind}
	switch kind {
	case "republish":
		return awsAction{action: republish(a)}
	case "http":
		url := a.text("url")
		to.connector["url"] = to.fixed("the host", server.FindString(url))
		to.action = keys{"path": server.ReplaceAllString(url, ""), "headers": pairs(a, "headers")}
	case "kafka":
		properties := a.inner("clientProperties")
		properties.ignore("key.serializer", "value.serializer")
		to.connector["servers"] = strings.Split(properties.text("bootstrap.servers"), ",")
		to.connector["tls"] = true
		to.action = keys{
			"topic": a.text("topic"), "key": a.text("key"), "headers": pairs(a, "headers"),
		}
	case "kinesis":
		to.action = keys{
			"stream": to.fixed("stream", a.text("streamName")), "key": a.text("partitionKey"),
		}
	case "s3":
		to.action = keys{"bucket": to.fixed("bucket", a.text("bucketName")), "key": a.text("key")}
	case "sqs":
		to.action = keys{"queue_url": to.fixed("queue_url", a.text("queueUrl"))}
	case "dynamodbv2":
		to.connector["type"] = "dynamodb"
		to.action = keys{"table": to.fixed("table", a.inner("putItem").text("tableName"))}
	case "sns":
		to.action = keys{
			"target_arn":     to.fixed("target_arn", a.text("targetArn")),
			"message_format": strings.ToLower(a.text("messageFormat")),
		}
	case "lambda":
		to.action = keys{"function": to.fixed("function", a.text("functionArn"))}
	}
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
