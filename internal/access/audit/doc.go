// Package audit writes security events to a file. Each line is a JSON object:
// {"time":"...","event":"login_failed","user":"joe",...}.
//
// Events wait in memory until the goroutine of the log writes them, so no caller waits for the
// file. There are three limits against a flood of events: the events of one kind about one client
// in a minute, all events in a second, and the memory for waiting events. The next event that is
// written contains the number of missing events. The file is only appended to. Reopen opens it
// again after a program has rotated it. The callers must not put secrets into events.
//
// All methods of a nil *Log work. They write nothing.
package audit
