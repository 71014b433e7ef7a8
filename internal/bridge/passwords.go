package bridge

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
)

// blanks are what editors and shells leave around a value.
const blanks = " \t\r\n\ufeff"

// withPasswords returns the bridges of a configuration with the passwords from their files. The
// error is a config.Errors.
//
// TODO: A file that only root can read lets the broker start, and then makes each reload fail.
func withPasswords(cfg *config.Config) ([]config.Bridge, error) {
	all := slices.Clone(cfg.Bridges)
	var mistakes config.Errors
	for i := range all {
		if option, err := loadPasswords(&all[i]); err != nil {
			at := cfg.BridgeOrigin(option, i)
			mistakes = mistakes.Add(err, at.File, at.Line, option)
		}
	}
	if len(mistakes) > 0 {
		return nil, mistakes
	}
	return all, nil
}

// loadPasswords sets the passwords that a bridge has in files. With an error, it returns the option
// that names the file.
func loadPasswords(b *config.Bridge) (option string, err error) {
	for _, f := range []struct {
		option, path string
		password     *string
	}{
		{"remote_password_file", b.RemotePasswordFile, &b.RemotePassword},
		{"bridge_proxy_password_file", b.ProxyPasswordFile, &b.ProxyPassword},
	} {
		if f.path == "" {
			continue
		}
		*f.password, err = readPassword(f.path)
		if err != nil {
			return f.option, err
		}
	}
	return "", nil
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
