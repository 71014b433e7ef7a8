package systemd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/shell"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/migrate/installation"
)

// programPath gets a copy of a program that is not installed. Go empties its cache, and people tidy
// their downloads.
const programPath = "/usr/local/bin/unio"

// install checks all that it can before it changes anything.
func install(load func(string) (*config.Config, error), configFile string, out io.Writer) error {
	if installation.HasPackage() {
		return errors.New("this host has Unio's package, which has the service already. " +
			"'sudo unio init' sets it up")
	}
	u, cfg, err := describe(load, configFile)
	if err != nil {
		return err
	}
	text, err := u.text()
	if err != nil {
		return err
	}
	if err := checkNoOtherBroker(u, cfg); err != nil {
		return err
	}
	if u.program == programPath {
		if err := copyProgram(); err != nil {
			return fmt.Errorf("copy the program to %s: %w", programPath, files.Explain(err))
		}
	}
	if err := replace(unitPath, []byte(text), 0o644); err != nil {
		return files.Explain(err)
	}
	if err := start(cfg); err != nil {
		return err
	}
	sudo := ""
	if u.user == "root" {
		sudo = "sudo "
	}
	_, err = fmt.Fprintf(out, `The broker runs as the service unio, and starts at each boot.
It runs %s as the user %s, with %s.

  %[4]sunio status            shows how it is doing
  %[4]sunio console           prints a link to the web console
  %[4]sjournalctl -u unio -f  follows its log
`, u.program, u.user, u.configFile, sudo)
	return err
}

// describe returns the unit for a configuration. The service has the rights of the file's owner,
// because whoever can change the file could use any others.
func describe(
	load func(string) (*config.Config, error), configFile string,
) (*unit, *config.Config, error) {
	path, err := filepath.Abs(configFile)
	if err != nil {
		return nil, nil, err
	}
	owner, ok := files.OwnerOf(path)
	if !ok {
		return nil, nil, fmt.Errorf("there is no %s. Name the configuration with -c, or write one "+
			"with 'unio init'", path)
	}
	if err := os.Chdir(filepath.Dir(path)); err != nil {
		return nil, nil, err
	}
	cfg, err := load(path)
	if err != nil {
		return nil, nil, exit.With(exit.OfConfig(err), err)
	}
	u := &unit{user: strconv.Itoa(owner.UID), program: programPath, configFile: path}
	u.dataFolder, err = filepath.Abs(filepath.Dir(cfg.StorePath()))
	if err != nil {
		return nil, nil, err
	}
	if linked, err := filepath.EvalSymlinks(u.dataFolder); err == nil {
		u.dataFolder = linked
	}
	if known, err := user.LookupId(u.user); err == nil {
		u.user = known.Username
	}
	if at := cfg.Origin("user", -1); at.File != "" && owner.UID != 0 && cfg.User != u.user {
		return nil, nil, fmt.Errorf("%s names the user %s, but the service would run as %s, who "+
			"owns the file. Remove that line, or give the file to root", at, cfg.User, u.user)
	}
	if own, err := os.Executable(); err == nil && shell.IsInstalled(own) {
		u.program = own
	}
	return u, cfg, nil
}

// checkNoOtherBroker returns an error if the service would replace another one, or could not have
// its ports.
func checkNoOtherBroker(u *unit, cfg *config.Config) error {
	installed, err := installedUnit()
	if err != nil {
		return err
	}
	if installed != "" && !u.runs(installed) {
		return errors.New("the service runs another configuration, as 'systemctl cat unio' " +
			"shows. To replace it, first run 'sudo unio service uninstall'")
	}
	hasUsualPort := slices.ContainsFunc(cfg.Listeners,
		func(l config.Listener) bool { return l.Port == config.DefaultPort })
	// A Mosquitto that runs shows by itself which ports it has.
	if hasUsualPort && is("enabled", "mosquitto") && !is("active", "mosquitto") {
		return errors.New("the service mosquitto is stopped, but could take port 1883 at the next " +
			"boot. Run 'sudo systemctl disable mosquitto', and repeat this command")
	}
	if is("active", unitName) {
		return nil // It has the ports itself.
	}
	for _, l := range cfg.Listeners {
		if l.Port == 0 {
			continue
		}
		socket, err := net.Listen("tcp", net.JoinHostPort(l.Address, strconv.Itoa(int(l.Port))))
		if errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("port %d is in use. If this broker runs on a terminal, stop it "+
				"there with Ctrl-C. If Mosquitto runs: systemctl disable --now mosquitto. Then "+
				"repeat this command", l.Port)
		}
		if err == nil {
			_ = socket.Close()
		}
	}
	return nil
}

// copyProgram copies the running program, even if its file was deleted.
func copyProgram() error {
	if own, err := os.Executable(); err == nil && own == programPath {
		return nil
	}
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(programPath), 0o755); err != nil {
		return err
	}
	return replace(programPath, program, 0o755)
}

// replace puts a new file of root in the place of a path. Unlike files.Replace, it takes over
// neither the owner of the old file nor the target of a link.
func replace(path string, content []byte, mode fs.FileMode) error {
	next, err := os.CreateTemp(filepath.Dir(path), ".unio-*")
	if err != nil {
		return err
	}
	_, err = next.Write(content)
	err = errors.Join(err, next.Chmod(mode), next.Sync(), next.Close())
	if err == nil {
		err = os.Rename(next.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(next.Name()))
	}
	return nil
}

// start enables and starts the service. Its error has the reason from the journal.
func start(cfg *config.Config) error {
	if err := errors.Join(systemctl("daemon-reload"), systemctl("enable", unitName)); err != nil {
		return err
	}
	since := "--since=@" + strconv.FormatInt(time.Now().Unix(), 10)
	if systemctl("restart", unitName) == nil {
		return nil
	}
	journal := exec.Command("journalctl", "--unit", unitName, since, "--output=cat", "--no-pager")
	lines, _ := journal.CombinedOutput() // Its own error is among them.
	if cfg.Log.File != "" {
		lines = fmt.Appendf(lines, "The broker's own lines are in %s.", cfg.Log.File)
	}
	return fmt.Errorf("the service is installed, but has not started. Mend the cause, and run "+
		"'sudo systemctl restart unio'. Its log says:\n%s", lines)
}
