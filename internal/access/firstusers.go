package access

import (
	"errors"
	"slices"

	"github.com/uniomq/unio/internal/access/auth"
)

// ErrSecretSpent means that the secret of the first users must not be used, because it has been
// used already, or the console has had other users.
var ErrSecretSpent = errors.New("the broker has had users")

// A Secret is a source of first logins, which is used only once. Its value is stored.
type Secret string

// These are all Secrets.
const (
	FirstUsers    Secret = "users"
	FirstOperator Secret = "operator"
)

func (m *managed) isSpent(s Secret) bool {
	hasHadUsers := m.Users != "" || len(m.Removed) > 0 || len(m.Keys) > 0
	return slices.Contains(m.SpentSecrets, string(s)) || s == FirstUsers && hasHadUsers
}

// IsSpent reports whether a secret must not be used any more. A node that lags may not know yet.
func (c *Console) IsSpent(s Secret) bool { return c.current.Load().isSpent(s) }

// Spend records that a secret must never be used again.
func (c *Console) Spend(s Secret) error {
	if slices.Contains(c.current.Load().SpentSecrets, string(s)) {
		return nil
	}
	return c.edit(func(m *managed) error {
		m.SpentSecrets = appendNew(m.SpentSecrets, string(s))
		return nil
	})
}

// AddFirstUsers is ChangeUsers, and spends FirstUsers in the same step. If that is spent already,
// it does not call add, and returns ErrSecretSpent.
func (c *Console) AddFirstUsers(add func(*auth.Editor) error) error {
	return c.edit(func(m *managed) error {
		if m.isSpent(FirstUsers) {
			return ErrSecretSpent
		}
		m.SpentSecrets = append(m.SpentSecrets, string(FirstUsers))
		return m.changeUsers(add)
	})
}
