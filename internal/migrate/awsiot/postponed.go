package awsiot

import (
	"context"
	"errors"
)

// maxPostponed bounds the changes that wait for the end of a run. Further ones are left.
const maxPostponed = 10_000

// postponed is a change that Unio has refused, and that may succeed after the other changes of the
// run. For example, a certificate must lose its exclusive thing before it can get another one.
type postponed struct {
	// kind and name name the object in the report.
	kind, name string
	// retry tries the change again.
	retry func(context.Context) error
}

// postponeIfRefused is like leaveIfRefused, but gives a change that Unio refuses a second attempt.
func (m *migration) postponeIfRefused(p postponed, err error) error {
	refused, isRefusal := errors.AsType[*refusal](err)
	if isRefusal && refused.side == Unio && refused.isAboutObject() && m.postpone(p) {
		return errIncomplete
	}
	return m.leaveIfRefused(p.kind, p.name, err)
}

func (m *migration) postpone(p postponed) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.postponed) == maxPostponed {
		return false
	}
	m.postponed = append(m.postponed, p)
	return true
}

// retryPostponed makes the second attempts, one after another. Nothing else runs meanwhile.
func (m *migration) retryPostponed(ctx context.Context) error {
	for _, p := range m.postponed {
		err := m.leaveIfRefused(p.kind, p.name, p.retry(ctx))
		if err != nil && !errors.Is(err, errIncomplete) {
			return err
		}
	}
	return nil
}
