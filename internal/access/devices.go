package access

import (
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/devicelines"
	"github.com/uniomq/unio/internal/lib/files"
)

// This file has the added devices. A device is a user with lines in the console's rules that
// confine it. devicefiles.go has its lines in ACL and rules files.

// maxRules is the size of the longest text of rules that the console can save.
const maxRules = 256 << 10

// IsDevice reports whether a username is that of an added device. It takes no lock.
func (c *Console) IsDevice(name string) bool { return (*c.devices.Load())[name] }

// A Device is a login to be added.
type Device struct {
	Name    string
	Hash    *auth.Hash
	Filters []string
	// Clients has the device as a client of each listener at which it must get its filters.
	Clients []*broker.Client
}

// AddDevice adds a user, and confines it to its filters in the same step. So the user never exists
// without its rules. If ACL or rules files would deny the filters, they get lines first. AddDevice
// returns their paths. The error about such a file is a *FileError.
func (c *Console) AddDevice(d *Device) (changedFiles []string, err error) {
	c.editingFiles.Lock()
	defer c.editingFiles.Unlock()
	if c.HasUser(d.Name) {
		return nil, ErrUserExists
	}
	changed, err := c.allowInFiles(d)
	if err == nil {
		err = c.edit(d.addTo)
	}
	// After these two errors the user may exist, and need the lines.
	if err != nil && !errors.Is(err, ErrUserExists) && !errors.Is(err, files.ErrUncertain) {
		err = errors.Join(err, c.removeFromFiles(d.Name, changed))
	}
	for _, file := range changed {
		changedFiles = append(changedFiles, file.path)
	}
	return changedFiles, err
}

func (d *Device) addTo(m *managed) error {
	users := auth.EditText(ConsoleFile, []byte(m.Users))
	added, err := users.Set(d.Name, d.Hash)
	if err != nil {
		return err
	}
	if !added {
		return ErrUserExists
	}
	m.Users, m.Rules = string(users.Text()), devicelines.Confine(m.Rules, d.Name, d.Filters)
	if len(m.Rules) > maxRules {
		return ErrRulesFull
	}
	_, _, err = compileRules(m.Rules)
	return err
}

// HasUser reports whether the console has a password for a name.
func (c *Console) HasUser(name string) bool {
	return auth.EditText(ConsoleFile, []byte(c.Users())).Delete(name)
}

// RemoveUser removes the console's password of a name, and the lines of a device with that name.
// The lines stay while a password file has the name, because they confine that user. The error is
// ErrNoUser if there was nothing to remove.
//
// If it is ErrLinesStay, the password is gone, but a file still grants the name its topics. The
// console's lines then stay too, so another call can finish the work.
func (c *Console) RemoveUser(name string) error {
	// A node that lags could miss the user, or that it is a device.
	if err := c.document.CatchUp(); err != nil {
		return err
	}
	c.editingFiles.Lock()
	defer c.editingFiles.Unlock()
	endsDevice := c.IsDevice(name) && c.review.access.passwords.with(name) == ""
	if !endsDevice && !c.HasUser(name) {
		return ErrNoUser
	}
	err := c.edit(func(m *managed) error {
		users := auth.EditText(ConsoleFile, []byte(m.Users))
		hadPassword := users.Delete(name)
		m.Users = string(users.Text())
		if endsDevice && hadPassword {
			// edit takes this line out again if the broker has a password file.
			m.Rules = devicelines.KeepOut(m.Rules, name)
		}
		return nil
	})
	if err != nil || !endsDevice {
		return err
	}
	if err := c.removeFromFiles(name, c.review.access.dynamic.ruleFiles().sorted()); err != nil {
		return fmt.Errorf("%w: %w. Remove that cause, or delete the device's rules in the file: in "+
			"an ACL file \"user %s\" with its topics, or else the lines that end in \"# device "+
			"%[3]s\". Then run 'unio reload' and 'unio user remove %[3]s'", ErrLinesStay, err, name)
	}
	return c.edit(func(m *managed) error {
		m.Rules = devicelines.Remove(m.Rules, name)
		return nil
	})
}

// withoutNeedlessLines returns the rules without the lines that keep removed devices out, as far as
// their passwords are always checked, or their names have users again. A broker that has only the
// console's users accepts any username once the last one is gone.
func (c *Console) withoutNeedlessLines(m *managed) string {
	alwaysChecks := len(c.review.access.passwords.all()) > 0 || !c.TakesUsers()
	return devicelines.WithoutKeepOuts(m.Rules, func(name string) bool {
		return alwaysChecks || strings.Contains("\n"+m.Users, "\n"+name+":")
	})
}

// yieldToFiles deletes the console's password of each name that a password file has. The file
// decides about that name, and the older password must not come back when it leaves the file.
//
// It is called while nothing else may change what is in force, which its own change must wait for.
// So it works in the background.
func (c *Console) yieldToFiles() {
	if !c.isStarted.Load() {
		return
	}
	a, current := c.review.access, c.current.Load()
	fileOf := map[string]string{}
	if a.extra != nil && c.TakesUsers() {
		for _, name := range a.extra.Names() {
			if path := a.passwords.with(name); path != "" {
				fileOf[name] = path
			}
		}
	}
	if len(fileOf) > 0 || c.withoutNeedlessLines(current) != current.Rules {
		c.yielding.Go(func() { c.deletePasswords(fileOf) })
	}
}

// deletePasswords deletes some users of the console. fileOf has the files that replace them.
func (c *Console) deletePasswords(fileOf map[string]string) {
	var deleted []string
	err := c.ChangeUsers(func(e *auth.Editor) error {
		deleted = nil
		for name := range fileOf {
			if e.Delete(name) {
				deleted = append(deleted, name)
			}
		}
		return nil
	})
	if err != nil {
		c.review.log.Warn("The console's users could not be adapted to the password file, which " +
			"the next reload tries again: " + err.Error())
		return
	}
	for _, name := range deleted {
		c.review.log.Warn(fmt.Sprintf("The user %q is in %s now, so its older password in the "+
			"console is deleted.", name, fileOf[name]))
	}
}
