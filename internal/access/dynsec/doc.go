// Package dynsec implements Mosquitto's dynamic security. Clients, groups and roles are stored in a
// JSON file. Authorized clients change them with commands on $CONTROL/dynamic-security/v1 while the
// broker runs. Mosquitto's plugin is not loaded. Files, commands, answers and decisions are those
// of Mosquitto 2.1. Mosquitto 2.0 can read a file that it wrote itself and that this package has
// changed. docs/dynamic-security.md lists the differences.
//
// A [Security] holds the content of one file. [Security.Check] authenticates clients.
// [Security.Rules] returns rules of package acl, which decide what clients may do. Each change
// creates new acl.Rules, and the owner of the Security applies them ([Options.Changed]). The rules
// of a client are those of its roles by priority, followed by those of its groups. This is
// Mosquitto's order. The first rule that matches decides.
//
// A request is answered after the file is written. The new file is written next to the old one,
// synced and renamed. Clients that lose rights by a request are disconnected ([Options.Clients] and
// [Options.Disconnect]). The client that sent the request is disconnected last.
//
// The package starts no goroutines. Requests are handled one at a time and may wait for the disk.
// Logins and decisions wait only for the short time in which a change is made in memory.
package dynsec
