// Package acl decides what a client may do, and explains each decision. It reads ACL files in
// the formats of Mosquitto and of mosquitto-go-auth, and rules files.
//
// Both kinds of files are compiled into the same model. A [Rule] allows or denies some actions on
// the topics that its filters match. It may have conditions on the client and on the single
// request. A [Model] puts the rules into one order, and the first rule that matches decides.
// docs/access.md and docs/rules.md describe the rules for users. docs/adr/0011 gives the reasons
// for this design.
//
// On the first request of a client, the package evaluates all conditions on the client itself. The
// remaining rules form a view: a list of rules with a tree of their filters. Clients with the same
// remaining rules share one view. The view is stored in broker.Client.Rights, and is computed again
// when the rules change. The tree contains placeholders, and the search compares them with the
// client's own values. Therefore [Authorizer.Authorize] checks every message without allocation.
// [Authorizer.Explain] uses the same search.
//
// A [Grant] is a list of such rules that comes with a login.
//
// The package does not check passwords and does not disconnect clients. It has no goroutines. Its
// only state that changes is what [Authorizer.Set] stores and the views in use.
//
//	f, err := acl.LoadRules("/etc/unio/rules")
//	b, err := broker.New(broker.Options{
//		Authorizer: acl.New(acl.Options{Rules: []*acl.Rules{f.Compile()}}),
//	})
package acl
