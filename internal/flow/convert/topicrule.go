package convert

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/topicrule"
)

// maxActions is the number of actions of a topic rule, as in AWS.
const maxActions = 10

// RuleFlow has the actions and the connectors of a topic rule's flow.
type RuleFlow struct {
	Actions []map[string]any
	// ErrorAction is nil if the rule has none.
	ErrorAction map[string]any
	// Connectors has the connectors that belong to this flow alone, by name. They are those of its
	// HTTP actions, and have only a type and a URL.
	Connectors map[string]map[string]any
	// Needs has the type of each connector that an operator must have defined, by name.
	Needs map[string]string
}

// TopicRule converts the actions of a rule. It refuses a rule of which anything would be left out.
func TopicRule(name string, rule topicrule.Rule) (*RuleFlow, error) {
	if !slices.Contains([]string{"", "2016-03-23", "beta"}, rule.SQLVersion) {
		return nil, fmt.Errorf("awsIotSqlVersion: Unio has only the SQL of 2016-03-23, not of "+
			"%.40q: check the statement, and change the version", rule.SQLVersion)
	}
	if len(rule.Actions) > maxActions {
		return nil, fmt.Errorf("actions: expected at most %d", maxActions)
	}
	f := &RuleFlow{
		Actions: []keys{}, Connectors: make(map[string]keys), Needs: make(map[string]string),
	}
	counts := make(map[string]int)
	for i, given := range rule.Actions {
		// The name selects the action's queue. It must not change when an action of another kind is
		// added or removed, so it is not the position.
		kind := kindOf(given)
		counts[kind]++
		actionName := kind
		if counts[kind] > 1 {
			actionName = fmt.Sprint(kind, "-", counts[kind])
		}
		action, err := f.convert(given, name+"."+actionName)
		if err != nil {
			return nil, fmt.Errorf("action %d: %w", i+1, err)
		}
		action["name"] = actionName
		f.Actions = append(f.Actions, action)
	}
	if len(rule.ErrorAction) > 0 {
		var err error
		f.ErrorAction, err = f.convert(rule.ErrorAction, name+".error")
		if err != nil {
			return nil, fmt.Errorf("errorAction: %w", err)
		}
	}
	return f, nil
}

// kindOf returns the name of an action's only member, or "".
func kindOf(action map[string]any) string {
	if len(action) != 1 {
		return ""
	}
	return slices.Collect(maps.Keys(action))[0]
}

// convert returns the keys of an action. ownConnector is the name for a connector of its own.
func (f *RuleFlow) convert(given map[string]any, ownConnector string) (keys, error) {
	kind := kindOf(given)
	// The conversion removes members, so it gets a copy.
	var parameters object
	text, err := json.Marshal(given[kind])
	if err != nil || json.Unmarshal(text, &parameters) != nil || parameters == nil {
		return nil, errors.New(`expected an object with one action, such as {"republish": {...}}`)
	}
	to := fromAWS(kind, parameters)
	if to.action == nil {
		return nil, fmt.Errorf("the action %.40q is not supported: Unio has republish, http, "+
			"kafka, kinesis, s3, sqs, sns, lambda and dynamoDBv2", kind)
	}
	switch connectorType, _ := to.connector["type"].(string); connectorType {
	case "":
	case "http":
		f.Connectors[ownConnector] = to.connector
		to.action["connector"] = ownConnector
	case "kafka":
		// The operator's connector says where the servers are, and how to talk to them.
		parameters.ignore("destinationArn", "clientProperties")
		fallthrough
	default:
		f.Needs["aws-"+connectorType] = connectorType
		to.action["connector"] = "aws-" + connectorType
	}
	if len(to.problems) > 0 {
		return nil, fmt.Errorf("%s: %.400s", kind, to.problems[0])
	}
	if rest := parameters.rest(); len(rest) > 0 {
		return nil, fmt.Errorf("%s: Unio does not support %.400s: leave it out", kind,
			strings.Join(rest, ", "))
	}
	maps.DeleteFunc(to.action, func(_ string, v any) bool { return isEmpty(v) })
	return to.action, nil
}
