package flow

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/keyring"
)

// checkKeyFile returns what is wrong with flow_key_file. Only its place is a mistake: without the
// keys the broker can do all else.
func checkKeyFile(cfg *config.Config) ([]config.Warning, error) {
	const option = "flow_key_file"
	at, path := cfg.Origin(option, -1), cfg.FlowKey()
	if path == "" {
		return nil, nil
	}
	full, _ := filepath.Abs(path) // without a working folder the store does not open either
	folder, _ := filepath.Abs(cfg.StorePath())
	if strings.HasPrefix(full, folder+string(filepath.Separator)) {
		return nil, config.Errors{}.Add(
			errors.New("expected a file outside the folder of the store, which backups copy"),
			at.File, at.Line, option)
	}
	_, err := keyring.Read(path)
	info, missing := os.Stat(path)
	if err == nil && missing == nil && files.ReadableByAll(info) {
		err = fmt.Errorf("every user on this host can read %s: use chmod o-r", path)
	}
	if err != nil {
		file := cmp.Or(at.File, path) // no line names the default
		w := config.Warning{File: file, Line: at.Line, Option: option, Msg: err.Error()}
		return []config.Warning{w}, nil
	}
	return nil, nil
}
