// Package emqx reads the files of EMQX's users, and converts its acl.conf to a rules file.
//
// It follows EMQX 5.8 and 6, and also reads an acl.conf of EMQX 4. A rule that has no exact
// counterpart never opens access: of a rule that allows, only the exact parts remain, and a rule
// that denies is widened until it can be written. Because the first matching rule decides in both
// brokers, the result then allows nothing that EMQX denies. A [Report] names each such change.
//
// The package reads neither HOCON nor Mnesia, writes no files, and does not interpret hashes.
package emqx
