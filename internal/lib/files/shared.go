package files

import "errors"

// Shared are files that all machines of a cluster have in the same version. What is in force is not
// what the file has, but what most machines have agreed on. A name may also stand for something
// that is in no file. If a file is not shared, ok is false, and nothing has happened.
type Shared interface {
	// Read returns what is in force of a file. Nobody may change it.
	Read(path string) (text []byte, ok bool)
	// Change changes a file on all machines. It calls change with the present text, and once more
	// if somebody else is faster. When it returns, the new text is in force on this machine.
	Change(path string, change func(text []byte) ([]byte, error)) (ok bool, err error)
	// Append makes all machines execute a command, in the same order as all others. When it
	// returns, this machine has executed it. Only here the command is executed with mine.
	Append(path string, command []byte, mine any) (ok bool, err error)
}

// The errors of a Shared.
var (
	// ErrTooFew says that nothing has changed, and that nothing will.
	ErrTooFew = errors.New("the cluster has no quorum, so nothing can be changed")
	// ErrBusy says that nothing has changed, because other changes came first.
	ErrBusy = errors.New("too many changes at once, so this one was not applied: retry")
	// ErrUncertain says that the change may be done, or may still come.
	ErrUncertain = errors.New("the nodes did not agree in time: check whether the change was " +
		"applied")
)

// Alone is a Shared without any files, for a broker that is in no cluster.
type Alone struct{}

var _ Shared = Alone{}

// Read implements Shared.
func (Alone) Read(string) ([]byte, bool) { return nil, false }

// Change implements Shared.
func (Alone) Change(string, func([]byte) ([]byte, error)) (bool, error) { return false, nil }

// Append implements Shared.
func (Alone) Append(string, []byte, any) (bool, error) { return false, nil }
