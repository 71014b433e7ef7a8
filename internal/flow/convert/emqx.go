package convert

import (
	"cmp"
	"strconv"
	"strings"
)

func (f *File) addEMQX(rule object) {
	id, name := rule.text("id"), rule.text("name")
	rule.ignore("from", "metadata", "created_at", "last_modified_at", "namespace", "action_details",
		"source_details")
	sql := rule.text("sql")
	if sql != "" {
		rule["sql"] = sql
	}
	if strings.Contains(sql, "$bridges/") || strings.Contains(sql, "$sources/") {
		f.leave("%s: FROM names an EMQX source: use the topics of a bridge", cmp.Or(id, name))
	}
	f.add(rule, cmp.Or(id, name), "emqx", rule.take("enable") == false,
		func(_ string, action object) keys { return fromEMQX(sql, action) })
}

// fromEMQX knows republish. The other actions of a rule are only names.
func fromEMQX(sql string, action object) keys {
	if action.text("function") != "republish" {
		return nil
	}
	args := action.inner("args")
	// what is missing has the default of EMQX
	to := keys{
		"topic": args.text("topic"), "payload": cmp.Or[any](args.take("payload"), "${payload}"),
		"qos":    cmp.Or[any](args.take("qos"), "${qos}"),
		"retain": cmp.Or[any](args.take("retain"), "${retain}"),
	}
	if qos, ok := to["qos"].(float64); ok {
		to["qos"] = int(qos)
	} else if text, ok := to["qos"].(string); ok {
		if qos, err := strconv.Atoi(text); err == nil {
			to["qos"] = qos
		}
	}
	if retain := to["retain"]; retain == "true" || retain == "false" {
		to["retain"] = retain == "true"
	}
	to["content_type"] = constant(args.inner("mqtt_properties"), "Content-Type")
	// the default has an effect only if the statement selects this name
	const usual = "${user_properties}"
	users := cmp.Or[any](args.take("user_properties"), usual)
	if args != nil && (users != usual || strings.Contains(sql, "user_properties")) {
		args["user_properties"] = users
	}
	return to
}

// constant takes a text, unless it is a template.
func constant(o object, key string) string {
	text := o.text(key)
	if strings.Contains(text, "${") {
		o[key], text = text, ""
	}
	return text
}
