// Package learn records what clients do, suggests the least rules that allow it, and tries rules
// beside the active ones. It never changes a decision, and never applies a rule.
//
// A [Learner] is a part of a server. While somebody learns or tries rules, it wraps the broker's
// Authorizer. At all other times the broker does not call it, and it holds only past results.
//
// Learning and trials have a scope: the whole broker, or one tenant. A document that the cluster
// shares says which scopes learn, and until when. Each node records its own clients, and saves that
// in a file. A [Record] is a copy of what one node has, and [Merge] joins those of all nodes.
// [Record.Suggest], [Record.Impact] and [Record.Unused] work on such a copy, without a lock.
//
// The Authorizer runs on the broker's event loops. One goroutine of the Learner ends what has
// expired, and saves the file. Package admin/learnapi has the routes. docs/learned-rules.md is the
// manual, and ADR 127 gives the reasons.
package learn
