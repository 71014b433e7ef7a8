package ldap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/transport/certs"
)

// Name is the backend's name in auth_chain.
const Name = "ldap"

// Options name the servers and describe how to find users and groups.
type Options struct {
	URLs     []string // ldap:// or ldaps://, tried in this order
	StartTLS bool     // use STARTTLS; only with ldap://
	// CA holds PEM certificates of the authorities that may sign the server's certificate. nil
	// means those of the system.
	CA []byte

	// DN is the name of a user's entry, with %u for the user name. If it is empty, the backend
	// searches for the entry with Filter below Base. Filter contains %u, too.
	DN           string
	Base, Filter string
	// BindDN and BindPassword are the account for searches. If they are empty, users are searched
	// anonymously, and groups with the account of the user.
	BindDN, BindPassword string

	// GroupFilter finds the user's groups below GroupBase. It may contain %u for the user name and
	// %d for the name of the user's entry. If it is empty, users have no groups.
	GroupBase, GroupFilter string
	GroupAttribute         string // the attribute that holds the name of a group; empty means cn
}

// maxGroups limits the number of groups of one user.
const maxGroups = 10_000

// Backend logs in to an LDAP server.
type Backend struct {
	o                       Options
	dn, filter, groupFilter *auth.Template // nil if not configured
	pool                    *pool
}

var (
	_ auth.Bounded   = (*Backend)(nil)
	_ auth.Rechecker = (*Backend)(nil)
)

// New returns a Backend. It does not connect to the server yet.
func New(o Options) (*Backend, error) {
	b := &Backend{o: o, pool: &pool{
		startTLS: o.StartTLS, slots: make(chan struct{}, maxConnections),
		servers: make(map[string]*server),
	}}
	for _, text := range o.URLs {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "ldap" && u.Scheme != "ldaps" || u.Host == "" ||
			u.User != nil || strings.Trim(u.Path, "/") != "" {
			return nil, fmt.Errorf("expected ldap://HOST[:PORT] or ldaps://HOST[:PORT], not %q",
				text)
		}
		if u.Scheme == "ldaps" && o.StartTLS {
			return nil, errors.New(
				"expected ldap:// with auth_ldap_starttls: ldaps:// has TLS from the beginning")
		}
		b.pool.urls, b.pool.servers[text] = append(b.pool.urls, text), &server{url: u}
	}
	if len(o.URLs) == 0 {
		return nil, errors.New("expected a server")
	}
	if (o.DN == "") == (o.Filter == "") {
		return nil, errors.New("expected either auth_ldap_dn or auth_ldap_filter")
	}
	var err error
	if b.pool.tls, err = certs.Trusting(o.CA); err != nil {
		return nil, err
	}
	if b.o.GroupAttribute == "" {
		b.o.GroupAttribute = "cn"
	}
	return b, b.parseTemplates()
}

func (b *Backend) parseTemplates() error {
	for _, t := range []struct {
		option, text, letters string
		to                    **auth.Template
	}{
		{"auth_ldap_dn", b.o.DN, "u", &b.dn},
		{"auth_ldap_filter", b.o.Filter, "u", &b.filter},
		{"auth_ldap_group_filter", b.o.GroupFilter, "ud", &b.groupFilter},
	} {
		if t.text == "" {
			continue
		}
		var err error
		if *t.to, err = auth.ParseTemplate(t.text, t.letters); err != nil {
			return auth.InOption(t.option, err)
		}
		if !(*t.to).Has('u') && !(*t.to).Has('d') {
			return fmt.Errorf("expected %%u in %q: without it all users are the same", t.text)
		}
		if t.to != &b.dn {
			sample := (*t.to).Expand(func(byte) string { return "x" })
			if _, err := ldap.CompileFilter(sample); err != nil {
				return fmt.Errorf("expected a filter, not %q", t.text)
			}
		}
	}
	return nil
}

// Close closes the connections.
func (b *Backend) Close() error {
	b.pool.close()
	return nil
}

// Name returns Name.
func (*Backend) Name() string { return Name }

// Connections implements auth.Bounded.
func (*Backend) Connections() int { return maxConnections }

// Foresee implements auth.Foreseer.
func (*Backend) Foresee(c *broker.Client) (auth.Answer, bool) {
	return auth.Unknown("no user name"), !c.HasUsername || c.Username == ""
}

// Check logs in with the client's user name and password.
func (b *Backend) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	user := r.Client.Username
	if !r.Client.HasUsername || user == "" {
		return auth.Unknown("no user name"), nil
	}
	if len(r.Password) == 0 { // RFC 4513, 5.1.2: the server would not check the user
		return auth.Denied("no password"), nil
	}
	a, err := use(ctx, b.pool, func(c *ldap.Conn) (auth.Answer, error) {
		return b.login(c, user, string(r.Password))
	})
	if err != nil {
		return auth.Answer{}, err
	}
	return a, nil
}

func (b *Backend) login(c *ldap.Conn, user, password string) (auth.Answer, error) {
	dn, err := b.find(c, user)
	if err != nil {
		return auth.Answer{}, err
	}
	known := dn != ""
	// Log in with an invented name, so that an unknown user causes as many requests as a wrong
	// password.
	if !known {
		dn = strings.TrimSuffix("cn="+rand.Text()+","+b.o.Base, ",")
	}
	err = c.Bind(dn, password)
	switch {
	case !known && !isOutage(c, err):
		return auth.Unknown("unknown user"), nil
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultInvalidCredentials, ldap.LDAPResultNoSuchObject,
		ldap.LDAPResultInvalidDNSyntax, ldap.LDAPResultInappropriateAuthentication):
		return auth.Denied("the server refuses name and password"), nil
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultConstraintViolation,
		ldap.LDAPResultUnwillingToPerform, ldap.LDAPResultInsufficientAccessRights):
		return auth.Denied("the server refuses the account, which may be locked or disabled"), nil
	case err != nil:
		return auth.Answer{}, fmt.Errorf("log in as the user: %w", err)
	}
	a := auth.Answer{Verdict: auth.Allow, Reason: "password", Proof: dn}
	groups, err := b.groups(c, user, dn)
	if len(groups) > 0 {
		a.Attributes = map[string][]string{"groups": groups}
	}
	return a, err
}

// find returns the name of a user's entry, or an empty string if there is no such user.
func (b *Backend) find(c *ldap.Conn, user string) (string, error) {
	if b.dn != nil {
		return b.dn.Expand(func(byte) string { return ldap.EscapeDN(user) }), nil
	}
	if err := b.bind(c); err != nil {
		return "", err
	}
	filter := b.filter.Expand(func(byte) string { return ldap.EscapeFilter(user) })
	// The server may return two entries, which is enough to notice that there are several.
	const maxEntries = 2
	res, err := c.Search(ldap.NewSearchRequest(b.o.Base, ldap.ScopeWholeSubtree,
		ldap.NeverDerefAliases, maxEntries, 0, false, filter, []string{"1.1"}, nil))
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject):
		return "", nil
	case ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded),
		err == nil && len(res.Entries) > 1:
		return "", fmt.Errorf("expected one entry for user %q, not several", user)
	case err != nil:
		return "", fmt.Errorf("search for the user: %w", err)
	case len(res.Entries) == 0:
		return "", nil
	}
	return res.Entries[0].DN, nil
}

// bind logs in with the account for searches.
func (b *Backend) bind(c *ldap.Conn) error {
	var err error
	if b.o.BindDN == "" {
		err = c.UnauthenticatedBind("")
	} else {
		err = c.Bind(b.o.BindDN, b.o.BindPassword)
	}
	if err != nil {
		return fmt.Errorf("log in to search: %w", err)
	}
	return nil
}

func (b *Backend) groups(c *ldap.Conn, user, dn string) ([]string, error) {
	if b.groupFilter == nil {
		return nil, nil
	}
	if b.o.BindDN != "" {
		if err := b.bind(c); err != nil {
			return nil, err
		}
	}
	filter := b.groupFilter.Expand(func(letter byte) string {
		if letter == 'd' {
			return ldap.EscapeFilter(dn)
		}
		return ldap.EscapeFilter(user)
	})
	res, err := c.Search(ldap.NewSearchRequest(b.o.GroupBase, ldap.ScopeWholeSubtree,
		ldap.NeverDerefAliases, maxGroups, 0, false, filter,
		[]string{b.o.GroupAttribute}, nil))
	if err != nil {
		return nil, fmt.Errorf("search for groups: %w", err)
	}
	var groups []string
	for _, e := range res.Entries {
		groups = append(groups, e.GetEqualFoldAttributeValues(b.o.GroupAttribute)...)
	}
	return groups, nil
}

// Recheck reports whether the user's entry still exists. If there is no account for searches, it
// can only check that DN still gives the same name.
func (b *Backend) Recheck(ctx context.Context, c *broker.Client, proof any) (bool, error) {
	dn, ok := proof.(string)
	if !ok {
		return false, nil
	}
	if b.dn != nil && b.o.BindDN == "" {
		return b.dn.Expand(func(byte) string { return ldap.EscapeDN(c.Username) }) == dn, nil
	}
	found, err := b.entryOf(ctx, c.Username)
	return err == nil && found == dn, err
}

// FindUser implements auth.Directory.
func (b *Backend) FindUser(ctx context.Context, c *broker.Client) (bool, error) {
	if b.dn != nil && b.o.BindDN == "" {
		return false, auth.ErrNoDirectory
	}
	found, err := b.entryOf(ctx, c.Username)
	return err == nil && found != "", err
}

// entryOf searches for the entry of a user, and returns its name, or "" if there is none.
func (b *Backend) entryOf(ctx context.Context, user string) (string, error) {
	return use(ctx, b.pool, func(conn *ldap.Conn) (string, error) {
		dn, err := b.find(conn, user)
		if err != nil || b.dn == nil {
			return dn, err
		}
		if err := b.bind(conn); err != nil {
			return "", err
		}
		_, err = conn.Search(ldap.NewSearchRequest(dn, ldap.ScopeBaseObject,
			ldap.NeverDerefAliases, 0, 0, false, "(objectClass=*)", []string{"1.1"}, nil))
		if ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject) {
			return "", nil
		}
		return dn, err
	})
}
