package awsiot

import "context"

// ruleMembers are the members of a topic rule that CreateTopicRule takes.
var ruleMembers = []string{
	"sql", "description", "actions", "ruleDisabled", "awsIotSqlVersion", "errorAction",
}

func (m *migration) copyRule(ctx context.Context, name string, item object) error {
	found, err := m.source.get(ctx, getTopicRule.request(name))
	if isMissing(err) {
		// AWS gives the same error in both cases.
		return uncopyable("GetTopicRule is denied, or the rule has just been deleted")
	}
	if err != nil {
		return err
	}
	own, err := m.target.find(ctx, getTopicRule.request(name))
	if err != nil {
		return err
	}
	rule := found.child("rule")
	// Empty members inside of the actions are kept, because Unio must see an action to refuse it.
	body := object{}
	for _, member := range ruleMembers {
		if rule[member] != nil {
			body[member] = rule[member]
		}
	}
	o, write := changed, replaceRule
	if own == nil {
		o, write = created, createRule
	}
	if m.DryRun {
		write = checkRule
	}
	if own != nil && own.child("rule").hasSame(rule, ruleMembers...) {
		o = unchanged
	} else {
		err = m.target.do(ctx, write.request(name).withJSON(body))
	}
	switch {
	case err != nil && own == nil:
		return err
	case err != nil && rule.flag("ruleDisabled"):
		return m.keepOld(ctx, err, "the old rule, disabled", disableRule.request(name))
	case err != nil:
		return m.keepOld(ctx, err, "running the old rule")
	}
	m.report.count(kindRules, o)
	return m.copyTags(ctx, item.text("ruleArn"))
}

func (m *migration) removeRule(ctx context.Context, name string) error {
	return m.write(ctx, deleteRule.request(name))
}
