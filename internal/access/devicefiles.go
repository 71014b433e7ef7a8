package access

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/devicelines"
	"github.com/uniomq/unio/internal/lib/files"
)

// A FileError says that an ACL or rules file would deny a device, and could not get its lines.
type FileError struct {
	Path  string
	Lines string
	Err   error
}

// Error ends with the lines.
func (e *FileError) Error() string {
	return fmt.Sprintf("%s would deny the device, and cannot be changed: %v. Add these lines at "+
		"its end, run 'unio reload', and add the device again:\n\n%s", e.Path, files.Explain(e.Err),
		e.Lines)
}

// Unwrap returns why the file could not be changed.
func (e *FileError) Unwrap() error { return e.Err }

// errNotInForce keeps an edit that somebody has begun from coming into force with a device's lines.
var errNotInForce = errors.New("it is newer than the last reload")

// allowInFiles adds the lines of a device to each file that would deny it one of its filters.
func (c *Console) allowInFiles(d *Device) (changed []ruleFile, _ error) {
	inForce := c.review.access.dynamic.ruleFiles()
	for _, file := range inForce.sorted() {
		lines := c.missingLines(d, file, inForce[file])
		if lines == "" {
			continue
		}
		err := c.changeRules(file, func(text string) string {
			if strings.Contains(text, lines) { // Another node is adding the same device.
				return text
			}
			return devicelines.Append(text, lines)
		})
		if errors.Is(err, files.ErrTooFew) {
			return changed, err
		}
		if err != nil {
			return changed, &FileError{Path: file.path, Lines: lines, Err: err}
		}
		changed = append(changed, file)
	}
	return changed, nil
}

// missingLines returns the lines that a file needs for a device, or "".
func (c *Console) missingLines(d *Device, file ruleFile, rules *acl.Rules) string {
	inForce := c.review.access.Authorizer.InForce()
	var missing, denied []string
	for _, filter := range d.Filters {
		for _, client := range d.Clients {
			if !slices.Contains(inForce.RulesAt(client.Listener), rules) {
				continue
			}
			if isGranted, exceptions := rules.For(client).Coverage(filter); !isGranted {
				missing, denied = append(missing, filter), append(denied, exceptions...)
				break
			}
		}
	}
	switch {
	case len(missing) == 0:
		return ""
	case file.option == aclOption:
		return devicelines.AllowingInACL(d.Name, missing, denied)
	}
	return devicelines.Allowing(d.Name, missing)
}

// removeFromFiles takes the lines of a device out of some files.
func (c *Console) removeFromFiles(name string, from []ruleFile) (failures error) {
	for _, file := range from {
		remove := devicelines.Remove
		if file.option == aclOption {
			remove = devicelines.RemoveFromACL
		}
		err := c.changeRules(file, func(text string) string { return remove(text, name) })
		if err != nil {
			err = fmt.Errorf("%s cannot be changed: %w", file.path, files.Explain(err))
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

// changeRules changes an ACL or rules file, on all nodes of a cluster, and uses it at once.
func (c *Console) changeRules(file ruleFile, change func(text string) string) error {
	a := c.review.access
	changeValid := func(text []byte) ([]byte, error) {
		next := []byte(change(string(text)))
		_, err := file.parse(next)
		return next, err
	}
	if isShared, err := a.shared.Change(file.path, changeValid); isShared {
		return err
	}
	return c.alone(func() error {
		next, err := a.rewriteRules(file, change)
		if err != nil || next == nil {
			return err
		}
		a.dynamic.replace(file, next)
		c.review.Rules(c.explain)
		return nil
	})
}

// rewriteRules changes a file on the disk, and returns its rules. They are nil if the change has
// left the text as it was.
func (a *Access) rewriteRules(file ruleFile, change func(text string) string) (*acl.Rules, error) {
	if err := a.awaitVolumes(); err != nil {
		return nil, err
	}
	path := file.path
	unlock, err := files.Lock(path)
	if err != nil {
		return nil, err
	}
	defer unlock()
	before, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	text, err := files.Read(path, files.MaxUsers)
	if err != nil {
		return nil, err
	}
	next := []byte(change(string(text)))
	if bytes.Equal(next, text) {
		return nil, nil //nolint:nilnil // The caller has nothing to do then.
	}
	loaded := a.loaded.Load().byPath[path]
	if loaded == nil || stampOf(path) != *loaded.loaded.Load() {
		return nil, errNotInForce
	}
	parsed, err := file.parse(next)
	if err != nil {
		return nil, err
	}
	if err := checkWritable(path); err != nil {
		return nil, err
	}
	if err := files.ReplaceUnchanged(path, next, before); err != nil {
		return nil, err
	}
	loaded.use(stampOf(path))
	return parsed.Compile(), nil
}

// checkWritable refuses a file that is kept from the broker, although its folder would let the
// broker replace it.
func checkWritable(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return f.Close()
}

// ruleFiles returns the ACL and rules files in force.
func (d *dynamicSecurity) ruleFiles() ruleFiles {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.current.files)
}

// sorted returns the files in the order of their paths.
func (f ruleFiles) sorted() []ruleFile {
	return slices.SortedFunc(maps.Keys(f),
		func(a, b ruleFile) int { return cmp.Compare(a.path, b.path) })
}
