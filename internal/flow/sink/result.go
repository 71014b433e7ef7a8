package sink

import (
	"errors"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
)

// An error of Send says who can mend it:
//
//   - A plain error is the target's: an outage, a throttle, a missing table or permission. The
//     records are sent again without end, and later ones wait behind them.
//   - [Permanent] is the record's: the target will never take it.
//   - [Doubtful] may be either.

// Results is the error of a Send that has a result for each record, in their order. nil means that
// the target has the record, so it is not sent again.
type Results []error

// Err returns the results as an error, or nil if the target has all records.
func (r Results) Err() error {
	if r.first() == nil {
		return nil
	}
	return r
}

// Then returns the error of a Send that has these results for its first records, and then fails.
func (r Results) Then(err error) error {
	if len(r) == 0 {
		return err
	}
	return &Partial{r, err}
}

// Partial has the results of the first records. Rest is the error for all others as a whole.
type Partial struct {
	First Results
	Rest  error
}

func (p *Partial) Error() string { return p.Rest.Error() }

func (r Results) Error() string { return r.first().Error() }

func (r Results) first() error {
	for _, err := range r {
		if err != nil {
			return err
		}
	}
	return nil
}

type (
	permanent struct{ error }
	doubtful  struct{ error }
	throttled struct {
		error
		wait time.Duration
	}
)

func (e permanent) Unwrap() error { return e.error }
func (e doubtful) Unwrap() error  { return e.error }
func (e throttled) Unwrap() error { return e.error }

// Permanent marks the error for a record that the target will never take. The message becomes a
// dead letter, unless many fail alike. As the error of a whole batch it says that the target has
// taken none of it, because of some record: the batch is then sent in parts.
func Permanent(err error) error { return permanent{err} }

// IsPermanent reports whether an error was marked by [Permanent].
func IsPermanent(err error) bool {
	_, ok := errors.AsType[permanent](err)
	return ok
}

// Doubtful marks an error that the record or the target may have caused, such as a missing
// partition or the status 500. The record is sent again. Its message becomes a dead letter only if
// it keeps failing while the target takes others.
func Doubtful(err error) error { return doubtful{err} }

// IsDoubtful reports whether an error was marked by [Doubtful].
func IsDoubtful(err error) bool {
	_, ok := errors.AsType[doubtful](err)
	return ok
}

// Throttled marks an error after which the target has asked for a pause, as with Retry-After.
func Throttled(err error, wait time.Duration) error { return throttled{err, wait} }

// RetryAfter returns the pause that the target has asked for with an error, or zero.
func RetryAfter(err error) time.Duration {
	e, _ := errors.AsType[throttled](err)
	return e.wait
}

// Missing marks the error about a destination that does not exist. If its name comes from the
// message, the message is at fault.
func Missing(name *lang.Template, err error) error {
	if Varies(name) {
		return Permanent(err)
	}
	return err
}

// Denied marks the error about a destination that the user may not write to. An operator can mend
// that. But if the name comes from the message, the message may be at fault, too.
func Denied(name *lang.Template, err error) error {
	if Varies(name) {
		return Doubtful(err)
	}
	return err
}

// Varies reports whether a template has a placeholder. It may be nil.
func Varies(t *lang.Template) bool { return t != nil && len(t.Texts()) > 1 }

// Fill gives an error to all results from a position on.
func (r Results) Fill(from int, err error) {
	for i := from; i < len(r); i++ {
		r[i] = err
	}
}

// A Notifier is an Action that can bring alerts to people.
type Notifier interface {
	// CarryAlerts says that the action gets only alerts, and reports whether it is made for them.
	// It then takes a refusal for something that an operator must mend, and keeps the alert.
	CarryAlerts() bool
}
