//go:build !unix

package account

// Become does nothing: this system has no root.
func (*Account) Become() error { return nil }

// Try does nothing, like Become.
func (*Account) Try() error { return nil }

// Keep does nothing, like Become.
func (*Account) Keep() error { return nil }

// Revert does nothing, like Become.
func (*Account) Revert() error { return nil }
