// Package ldap is the auth.Backend that logs in to an LDAP server (RFC 4511) with the client's user
// name and password.
//
// The backend makes the name of the user's entry from a template, or searches for the entry with a
// configured account. After a successful login it searches for the user's groups. It escapes user
// names in entry names and filters (RFC 4514, RFC 4515). It denies an empty password without asking
// the server, because most servers accept a login with an empty password as an anonymous login (RFC
// 4513, 5.1.2).
//
// The backend follows no referrals and changes nothing. It connects when the first client logs in,
// and uses the connections again for later clients. All goroutines belong to the LDAP library and
// end with Close.
//
//	b, err := ldap.New(ldap.Options{
//		URLs: []string{"ldaps://ldap.example.com"}, DN: "uid=%u,ou=people,dc=example,dc=com",
//	})
package ldap
