// Package compat tests that Unio installs, and that it keeps two promises to the users of each
// release in releases.txt:
//
//  1. A program written against a release keeps working in every later release.
//  2. What a release has stored opens, whole, in every later release. A cluster upgrades node by
//     node, and converts nothing before its level is raised.
//
// For the first promise, each version's surface is described as facts, and the facts of a release
// must still hold in this checkout. accepted.txt lists the exceptions. For the second, a release
// stores data of every kind, and this checkout must serve it.
//
// The tests have the build tag e2e; "make compat" runs them. They need git and the whole history.
// With the flag -newest they try only the newest release, and do not install the last commit.
//
// Releases are built once, and kept with their facts in unio/compat below [os.UserCacheDir]. That
// folder can be deleted at any time between two runs.
package compat
