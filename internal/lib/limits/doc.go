// Package limits has no code. The packages below it are the building blocks of all limits, one for
// each thing that can run out:
//
//   - resources divides the memory and the file descriptors of the process between its parts.
//   - metering counts the memory and the CPU time of a tenant, an address or a client.
//   - fairpool lends workers or bytes for a while, and lets whoever uses most wait.
//   - fairbuf keeps entries in a buffer of a fixed size, and evicts those of the largest owner.
//   - lograte limits the log lines and audit events that clients can cause.
//   - readlimit limits what a client library reads from a remote server.
//
// The limits that operators write in rules are enforced by internal/limit.
package limits
