package access

import (
	"errors"
	"fmt"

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
	Name string
	Hash *auth.Hash // It is nil for a device with a certificate.
	// Key is the SHA-256 of the public key of its certificate, as in broker.Certificate.
	Key     string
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
	if d.Hash == nil && c.hasOldNodes() {
		return nil, ErrOldNodes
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
	if users.Delete(d.Name) || m.Keys[d.Name] != "" {
		return ErrUserExists
	}
	if d.Hash == nil {
		m.setKey(d.Name, d.Key)
	} else if _, err := users.Set(d.Name, d.Hash); err != nil {
		return err
	}
	m.Users, m.Rules = string(users.Text()), devicelines.Confine(m.Rules, d.Name, d.Filters)
	if len(m.Rules) > maxRules {
		return ErrRulesFull
	}
	_, _, err := compileRules(m.Rules)
	return err
}

func (m *managed) setKey(name, key string) {
	if m.Keys == nil {
		m.Keys = map[string]string{}
	}
	m.Keys[name] = key
}

// RemoveUser removes the console's password or certificate of a name, which is refused from then
// on, and the lines of a device with that name. The lines stay while a password file has the name,
// because they confine that user. The error is ErrNoUser if there was nothing to remove.
//
// If it is ErrLinesStay, the login is gone, but a file still grants the name its topics. The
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
	hasOldNodes := c.hasOldNodes()
	err := c.edit(func(m *managed) error {
		users := auth.EditText(ConsoleFile, []byte(m.Users))
		hadPassword := users.Delete(name)
		m.Users, m.Removed = string(users.Text()), append(m.Removed, name)
		if m.Keys[name] != "" {
			m.setKey(name, "")
		}
		if hadPassword && hasOldNodes {
			// edit takes this line out again if the broker has a password file.
			if rules := devicelines.KeepOut(m.Rules, name); len(rules) <= maxRules {
				m.Rules = rules
			}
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
	if len(fileOf) > 0 || c.hasNeedlessLines(current.Rules) {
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
