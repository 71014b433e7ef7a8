// Package sizes lets the simulator make windows, batches, pages and logs so small that a short run
// reaches their ends. Without the build tag simulation, each function returns one of its
// arguments, and the compiler replaces the call with that.
//
// It is only for sizes that change how work is divided. A limit that the manual promises, or beyond
// which messages are dropped, stays a constant.
package sizes
