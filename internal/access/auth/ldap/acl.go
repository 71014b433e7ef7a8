package ldap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/go-ldap/ldap/v3"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
)

const aclOption = "auth_ldap_acl_filter"

// ACLOptions say where a directory has superusers and topics, in the form of mosquitto-go-auth.
type ACLOptions struct {
	// SuperuserFilter finds exactly one entry below Options.Base for a superuser. It may be empty.
	SuperuserFilter string
	// Filter finds the entries with a user's topics below Base. It may be empty.
	Base, Filter string
	// AccessAttribute has the sum of the access values of an entry. An entry without it
	// allows all.
	TopicAttribute, AccessAttribute string
}

// WithACL is a Backend that has ACLs, too.
type WithACL struct {
	*Backend
	acl                ACLOptions
	superusers, topics *auth.Template // Each is nil without its filter.
	checksLogins       bool
}

var _ auth.Source = (*WithACL)(nil)

// NewWithACL returns a WithACL. If o has neither DN nor Filter, it logs nobody in.
func NewWithACL(o Options, a ACLOptions) (_ *WithACL, err error) {
	b := &WithACL{acl: a, checksLogins: o.DN+o.Filter != ""}
	if b.superusers, err = parseFilter(a.SuperuserFilter); err != nil {
		return nil, auth.InOption("auth_ldap_superuser_filter", err)
	}
	if b.topics, err = parseFilter(a.Filter); err != nil {
		return nil, auth.InOption(aclOption, err)
	}
	if (a.Filter == "") != (a.TopicAttribute == "") {
		return nil, errors.New("expected auth_ldap_acl_filter and auth_ldap_acl_topic_attribute together")
	}
	if !b.checksLogins {
		o.Filter = cmp.Or(a.SuperuserFilter, a.Filter) // New needs one, but Check never uses it.
	}
	b.Backend, err = New(o)
	return b, err
}

func parseFilter(text string) (*auth.Template, error) {
	if text == "" {
		return nil, nil
	}
	t, err := auth.ParseTemplate(text, "u")
	if err != nil {
		return nil, err
	}
	if _, err := ldap.CompileFilter(t.Expand(func(byte) string { return "x" })); err != nil {
		return nil, fmt.Errorf("expected a filter, not %q", text)
	}
	if !t.Has('u') {
		return nil, fmt.Errorf("expected %%u in %q: without it all users are the same", text)
	}
	return t, nil
}

// Check logs in with the client's user name and password.
func (b *WithACL) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	if !b.checksLogins {
		return auth.Unknown("it has only ACLs"), nil
	}
	return b.Backend.Check(ctx, r)
}

// FindUser implements auth.Directory.
func (b *WithACL) FindUser(ctx context.Context, c *broker.Client) (bool, error) {
	if !b.checksLogins {
		return false, nil
	}
	return b.Backend.FindUser(ctx, c)
}

// HasACL implements auth.Source.
func (*WithACL) HasACL() bool { return true }

// FetchACL implements auth.Source.
func (b *WithACL) FetchACL(ctx context.Context, c *broker.Client, f *acl.Fetched) error {
	if !c.HasUsername {
		return nil
	}
	found, err := use(ctx, b.pool, func(conn *ldap.Conn) (rights, error) {
		return b.searchRights(conn, c.Username)
	})
	if err != nil {
		return err
	}
	f.Superuser = found.superuser
	b.addTopics(f, found.entries)
	return nil
}

// rights is what a directory has about one user.
type rights struct {
	superuser bool
	entries   []*ldap.Entry // those with its topics
}

func (b *WithACL) searchRights(conn *ldap.Conn, user string) (rights, error) {
	if err := b.bind(conn); err != nil {
		return rights{}, err
	}
	superusers, err := searchEntries(conn, b.o.Base, b.superusers, user, "1.1")
	if err != nil || len(superusers) == 1 {
		return rights{superuser: err == nil}, err
	}
	entries, err := searchEntries(conn, b.acl.Base, b.topics, user,
		b.acl.TopicAttribute, cmp.Or(b.acl.AccessAttribute, "1.1"))
	return rights{entries: entries}, err
}

// searchEntries returns the entries that a filter finds for a user. filter may be nil.
func searchEntries(
	conn *ldap.Conn, base string, filter *auth.Template, user string, attributes ...string,
) ([]*ldap.Entry, error) {
	if filter == nil {
		return nil, nil
	}
	text := filter.Expand(func(byte) string { return ldap.EscapeFilter(user) })
	res, err := conn.Search(ldap.NewSearchRequest(base, ldap.ScopeWholeSubtree,
		ldap.NeverDerefAliases, acl.MaxGrant, 0, false, text, attributes, nil))
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("search for the rights: %w", err)
	}
	return res.Entries, nil
}

func (b *WithACL) addTopics(f *acl.Fetched, entries []*ldap.Entry) {
	topics := map[int][]string{}
	for _, e := range entries {
		text := cmp.Or(e.GetEqualFoldAttributeValue(b.acl.AccessAttribute), "7")
		allowed, err := strconv.Atoi(text)
		if err != nil {
			f.Skip("%s: %.100q has the access %.20q, which is no number", aclOption, e.DN, text)
			continue
		}
		// As in go-auth, the name of this attribute must have the case that the server uses.
		filters := e.GetAttributeValues(b.acl.TopicAttribute)
		for _, access := range []int{acl.AccessRead, acl.AccessWrite, acl.AccessSubscribe} {
			if allowed&access != 0 {
				topics[access] = append(topics[access], filters...)
			}
		}
	}
	f.AddAccess(aclOption, acl.GoAuthTopics, topics)
}
