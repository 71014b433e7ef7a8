package goauth

import (
	"cmp"
	"strings"
)

func (c *converter) ldap(asked checks) backend {
	c.need("ldap_user_filter")
	b := backend{link: "ldap", lines: []Line{
		{Option: "auth_ldap_url", Value: cmp.Or(c.take("ldap_url"), "ldap://localhost:389")},
		{Option: "auth_ldap_bind_dn", Value: c.need("ldap_bind_dn")},
		c.secret("auth_ldap_bind_password_file", c.need("ldap_bind_password")),
		{Option: "auth_ldap_base", Value: c.need("ldap_user_dn")},
	}}
	if asked.user {
		b.login = []Line{{Option: "auth_ldap_filter", Value: c.ldapFilter("ldap_user_filter")}}
	}
	if option := "ldap_superuser_filter"; asked.superuser && c.has(option) {
		b.rights = []Line{{Option: "auth_ldap_superuser_filter", Value: c.ldapFilter(option)}}
	}
	const topics, access = "ldap_acl_topic_pattern_attribute", "ldap_acl_acc_attribute"
	switch {
	case !asked.acl:
	case !c.has(topics) && !c.has(access):
		b.allowsAll = topics
	case c.has(topics) && c.has("ldap_group_dn"): // Otherwise go-auth finds no topics.
		filter := cmp.Or(c.ldapFilter("ldap_group_filter"), "(member=%u)")
		b.rights = append(b.rights,
			Line{Option: "auth_ldap_acl_base", Value: c.take("ldap_group_dn")},
			Line{Option: "auth_ldap_acl_filter", Value: filter},
			Line{Option: "auth_ldap_acl_topic_attribute", Value: c.take(topics)},
			Line{Option: "auth_ldap_acl_access_attribute", Value: c.take(access)})
	}
	return b
}

// ldapFilter converts a filter, which for go-auth is a format of Go with the user name as its only
// argument.
func (c *converter) ldapFilter(option string) string {
	text := c.take(option)
	filter := strings.NewReplacer("%%", "%%", "%s", "%u", "%[1]s", "%u").Replace(text)
	verbs := strings.ReplaceAll(text, "%%", "")
	plain, indexed := strings.Count(verbs, "%s"), strings.Count(verbs, "%[1]s")
	if text != "" && (plain > 1 || plain+indexed == 0 || plain+indexed != strings.Count(verbs, "%")) {
		c.fail(option, "expected %%s once, or %%[1]s, for the user name")
	}
	return filter
}
