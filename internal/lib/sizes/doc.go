// Package sizes lets the simulator make windows, batches, pages and logs so small that a short run
// reaches their ends. Without the build tag simulation, each function returns one of its
// arguments, and the compiler replaces the call with that.
//
// Choose is only for sizes that change how work is divided. The checks must know a limit beyond
// which messages are dropped, so the plan itself sets the floor of queues and their memory.
package sizes
