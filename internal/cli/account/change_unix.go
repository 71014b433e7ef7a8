//go:build unix

package account

import "syscall"

// Become changes the user and the groups of the whole process. It changes the groups first: once
// the process is no longer root, it may not change them.
func (a *Account) Become() error {
	if err := syscall.Setgroups(a.Groups); err != nil {
		return err
	}
	if err := syscall.Setgid(a.GID); err != nil {
		return err
	}
	return syscall.Setuid(a.UID)
}

// Try is Become for a process that may have to be root once more. It has only the user's rights
// until it calls Keep or Revert.
func (a *Account) Try() error {
	if err := syscall.Setgroups(a.Groups); err != nil {
		return err
	}
	if err := syscall.Setgid(a.GID); err != nil {
		return err
	}
	return syscall.Seteuid(a.UID)
}

// Keep completes Try, without being root in between. Setting the real user id also replaces the
// saved one.
func (a *Account) Keep() error { return syscall.Setreuid(a.UID, a.UID) }

// Revert undoes Try, except for the groups.
func (*Account) Revert() error { return syscall.Seteuid(0) }
