// Package admin is the door for operators: the HTTP server behind admin_listener, who may use it,
// and how requests are checked, answered and recorded. What operators see and do there comes from
// other packages, which add their operations with [Add]. Mosquitto's HTTP API is another thing: see
// package httpapi.
//
// # Who may ask
//
// A request comes from a browser with a session cookie, from a program with a key ("Authorization:
// Bearer KEY"), or over a Unix socket. There the operating system tells the user of the other
// process: root and the broker's own user may do everything, and others what the account with their
// name may do. Each operation needs one scope of package accounts. Only what Add marks as public
// needs none.
//
// A session begins with a password, or at an identity provider (package oidc). Who comes from there
// is a guest: the provider says the name and, by the groups, the role, and there is no account.
//
// Rights are checked again while a request is answered. When its caller loses them, the context of
// the request ends, and then its connection (watch.go). Handlers need not ask.
//
// A caller may have a tenant. Routes refuse such a caller unless they are marked with [ForTenants],
// and all do while the tenant is not active. The requests of a tenant have a share of the memory
// and of the processors (share.go), and its answers a largest size (size.go).
//
// # What a browser is protected from
//
// A request must name a host that leads here, and not one that somebody else has pointed here (DNS
// rebinding). A page of another site gets and changes nothing. Answers allow no script, style or
// frame from elsewhere. Passwords are protected like those of MQTT clients, with a count apart.
//
// # Record
//
// Each request that changes something is written to the log and to the audit log, also one that was
// refused, with who, what and the result.
package admin
