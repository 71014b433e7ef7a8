// Package arch has tests of the architecture, and no other code. They check which package may
// import which (imports.txt), which external modules are used where and why (deps.txt), that the
// protocol core is pure, that the code is tidy apart from the listed exceptions (exceptions.txt),
// that no test sleeps or spins and none of the quick tier skips or builds, that the statements of
// the specification are covered (docs/spec), and that the documents name the packages that exist.
// They also hold the exported API (api.txt), and check that tests
// can be replayed from a seed, and that users read the numbers of releases. In all but the older
// packages (statements.txt), they keep side effects out of the headers of if and switch statements,
// and cmp.Or away from errors. The gate or a slice must use each target, script, build tag and flag
// of a test, apart from those in unrun.txt.
//
// The lists are complete lists of what is allowed. A test fails if something is missing in a list,
// and also if a line is no longer needed. A change that has to break a rule must edit a list, so
// that a reviewer sees it.
//
// The tests parse all files with go/parser, whatever their build tags are, and need nothing except
// Go.
package arch
