// Package compat tests that Unio installs, and that it keeps two promises to the users of each
// release in releases.txt:
//
//  1. A program that follows the manual of a release keeps working, unless docs/upgrade.md has the
//     step that it needs.
//  2. What a release has stored opens, whole, in every later release. From 0.6.0 on, a cluster
//     upgrades node by node, and converts nothing before its level rises.
//
// For the first promise, the surface of each release from 0.6.0 on is described as facts, which
// must still hold in this checkout: its commands, options, routes, metrics and scripts, and the Go
// names and examples that the newest release's manual shows. A name may go, and a default may
// change, if the upgrade guide names it in its section on that release or on a later one.
//
// For the second promise, each release stores data of every kind, and this checkout must serve it.
// A cluster is upgraded under a load that keeps an account of all acknowledgements. Before 0.6.0,
// all of its nodes are killed for that, and an attempt to go node by node must do no harm.
//
// The tests have the build tag e2e; "make compat" runs them. They need git and the whole history.
// With the flag -newest they try only the newest release, and do not install the last commit.
//
// Releases are built once, and kept with their facts in unio/compat below [os.UserCacheDir]. That
// folder can be deleted at any time between two runs.
package compat
