package bridge

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
)

// blanks are what editors and shells leave around a value.
const blanks = " \t\r\n\ufeff"

// withPasswords returns the bridges of a configuration with the passwords from their files. If the
// process may not read a file any more, a bridge keeps the password that it has in inForce. The
// error is a config.Errors.
func withPasswords(
	cfg *config.Config, inForce []config.Bridge,
) (all []config.Bridge, warnings []config.Warning, _ error) {
	all = slices.Clone(cfg.Bridges)
	var mistakes config.Errors
	for i := range all {
		for _, f := range passwordFilesOf(&all[i]) {
			err := f.load()
			if err == nil {
				continue
			}
			at := cfg.BridgeOrigin(f.option, i)
			kept := f.passwordIn(inForce, all[i].Name)
			if kept == "" || !errors.Is(err, fs.ErrPermission) {
				mistakes = mistakes.Add(err, at.File, at.Line, f.option)
				continue
			}
			*f.password = kept
			warnings = append(warnings, config.Warning{
				File: at.File, Line: at.Line, Option: f.option,
				Msg: err.Error() + "; the bridge keeps the password that was read before",
			})
		}
	}
	if len(mistakes) > 0 {
		return nil, nil, mistakes
	}
	return all, warnings, nil
}

// A passwordFile is the file that an option of a bridge names.
type passwordFile struct {
	option, path string
	password     *string // This is the field of the bridge that gets the password.
}

func passwordFilesOf(b *config.Bridge) []passwordFile {
	return slices.DeleteFunc([]passwordFile{
		{"remote_password_file", b.RemotePasswordFile, &b.RemotePassword},
		{"bridge_proxy_password_file", b.ProxyPasswordFile, &b.ProxyPassword},
	}, func(f passwordFile) bool { return f.path == "" })
}

func (f passwordFile) load() (err error) {
	*f.password, err = readPassword(f.path)
	return err
}

// passwordIn returns what the bridge with a name has read from the same file for the same option,
// or "".
func (f passwordFile) passwordIn(bridges []config.Bridge, name string) string {
	i := slices.IndexFunc(bridges, func(b config.Bridge) bool { return b.Name == name })
	if i < 0 {
		return ""
	}
	for _, earlier := range passwordFilesOf(&bridges[i]) {
		if earlier.option == f.option && earlier.path == f.path {
			return *earlier.password
		}
	}
	return ""
}

// loadPasswords sets the passwords that a bridge has in files. With an error, it returns the option
// that names the file.
func loadPasswords(b *config.Bridge) (option string, err error) {
	for _, f := range passwordFilesOf(b) {
		if err := f.load(); err != nil {
			return f.option, err
		}
	}
	return "", nil
}

// withRenewedPasswords returns the settings with the passwords that their files have now. For a
// file that cannot be read, they have the password from the start or the last reload.
func (b *settings) withRenewedPasswords() (_ *settings, unread error) {
	renewed := *b
	for _, f := range passwordFilesOf(&renewed.Bridge) {
		password, err := readPassword(f.path)
		if err != nil {
			unread = fmt.Errorf("the bridge has used an earlier password, because of %s: %w",
				f.option, err)
			continue
		}
		*f.password = password
	}
	return &renewed, unread
}

func readPassword(path string) (string, error) {
	text, err := files.Read(path, math.MaxUint16) // CONNECT takes no more.
	if err != nil {
		return "", err
	}
	password := strings.Trim(string(text), blanks)
	switch {
	case password == "":
		return "", fmt.Errorf("%s is empty; expected a password", path)
	case strings.ContainsAny(password, "\r\n\x00"):
		return "", fmt.Errorf("expected one line of UTF-8 in %s, with only the password", path)
	}
	return password, nil
}
