package setup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/cert"
	"github.com/uniomq/unio/internal/cli/datadir"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/migrate/installation"
)

// layout has the paths of an installation.
type layout struct {
	conf, certs, data string
	service           bool // conf adds to the package's configuration
	// packageFlows is the flow_file that another file of the service names, or empty.
	packageFlows string
	// packageStore is the persistence_location of the service, or empty.
	packageStore string
}

// passwords is with the data, because the service cannot write anywhere else.
func (l *layout) passwords() string { return filepath.Join(l.data, "passwd") }

func (l *layout) cert(file string) string { return filepath.Join(l.certs, file) }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func layoutOf(dir string) (*layout, error) {
	if dir == "" && installation.HasPackage() {
		return serviceLayout()
	}
	dir, err := filepath.Abs(dir)
	if strings.ContainsAny(dir, "\r\n") {
		err = errors.New("expected a directory without a line break in its name")
	}
	return &layout{
		conf: filepath.Join(dir, "unio.conf"), certs: filepath.Join(dir, "certs"),
		data: filepath.Join(dir, "data"),
	}, err
}

func serviceLayout() (*layout, error) {
	if runtime.GOOS != "windows" && os.Geteuid() != 0 {
		return nil, errors.New("this host has Unio's package: 'sudo unio init' sets up the " +
			"service, and 'unio init --dir FOLDER' a broker of your own")
	}
	places := installation.System()
	packageConfig, included := places.ConfigFile(), filepath.Join(places.Config, "conf.d")
	cfg, err := config.Load(packageConfig)
	if err != nil {
		return nil, files.Explain(err)
	}
	l := &layout{
		conf: filepath.Join(included, "init.conf"), certs: filepath.Join(places.Config, "certs"),
		data: places.Data, service: true, packageStore: cfg.PersistenceLocation,
	}
	if !cfg.LocalOnly && cfg.Origin("listener", 0).File != l.conf {
		return nil, fmt.Errorf(
			"%s has listeners already: edit it, or use --dir for a separate broker", packageConfig)
	}
	if cfg.Origin("include_dir", -1).File == "" {
		return nil, fmt.Errorf("%s would not read the new file: add the line 'include_dir %s'",
			packageConfig, included)
	}
	if cfg.FlowFile != "" && cfg.Origin("flow_file", -1).File != l.conf {
		l.packageFlows = cfg.FlowFile
	}
	return l, nil
}

// existing returns the files that write may change.
func (l *layout) existing() []string {
	all := []string{l.conf, l.passwords(), l.cert("server.crt")}
	return slices.DeleteFunc(all, func(path string) bool { return !exists(path) })
}

// write keeps other users, the CA and the server's key.
func (l *layout) write(a *answers, warnings io.Writer) error {
	users, err := l.usersWith(a)
	if err != nil {
		return err
	}
	forBroker := []string{l.passwords()}
	if a.tls {
		forBroker = append(forBroker, l.cert("server.crt"), l.cert("server.key"))
		err = l.issue(a)
	}
	if err == nil {
		err = os.MkdirAll(l.data, 0o750)
	}
	if err == nil && !l.service { // The service has a store of its own.
		trial, isRequested := datadir.FindTrial(l.conf, a.port), false
		if isRequested, err = trial.RequestTakeover(l.data); isRequested {
			a.takesOver = trial.Dir
		}
	}
	if err == nil {
		err = errors.Join(users.Save(), l.writeConfiguration(a, warnings))
	}
	for _, path := range forBroker {
		if err == nil && l.service {
			err = account.Share(path, warnings)
		}
	}
	return err
}

func (l *layout) writeConfiguration(a *answers, warnings io.Writer) error {
	if a.history {
		if err := l.writeHistory(warnings); err != nil {
			return err
		}
	}
	if err := files.Replace(l.conf, []byte(l.configuration(a))); err != nil || !l.service {
		return err
	}
	return account.Share(l.conf, warnings)
}

func (l *layout) usersWith(a *answers) (*auth.Editor, error) {
	if len(a.password) > ask.MaxPassword {
		return nil, fmt.Errorf("expected a password of at most %d bytes", ask.MaxPassword)
	}
	users, err := auth.OpenOrNewEditor(l.passwords())
	if err != nil {
		return nil, err
	}
	h, err := auth.NewHash(auth.Argon2id, 0, a.password)
	if err == nil {
		_, err = users.Set(a.user, h)
	}
	return users, err
}

func (l *layout) issue(a *answers) error { return cert.IssueForHost(l.certs, a.names) }
