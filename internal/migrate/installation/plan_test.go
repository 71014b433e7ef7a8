//go:build unix

package installation_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/migrate/installation"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

// planned plans the takeover of a configuration. In all texts, the folder of Mosquitto is M and
// that of Unio U.
func planned(t *testing.T, lines ...string) (*installation.Plan, func(string) string) {
	t.Helper()
	from, to := t.TempDir(), t.TempDir()
	for name, text := range map[string]string{
		"mosquitto.conf": strings.ReplaceAll(strings.Join(lines, "\n"), "M/", from+"/"),
		"passwd":         "ann:x\n", "dynsec.json": "{}", "site/passwd": "joe:y\n",
		"conf.d/a.conf": "max_qos 1\r\n", "conf.d/b.old": "x",
	} {
		path := filepath.Join(from, name)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if err == nil {
			err = os.WriteFile(path, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	p, err := installation.New(filepath.Join(from, "mosquitto.conf"), installation.Below(to))
	if err != nil {
		t.Fatal(err)
	}
	return p, func(text string) string {
		return strings.ReplaceAll(strings.ReplaceAll(text, from, "M"), to, "U")
	}
}

func TestLinesNameTheFilesOfUnio(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"# password_file M/passwd":              "# password_file M/passwd",
		"  password_file   M/passwd":            "password_file U/passwd",
		"acl_file M/missing":                    "acl_file U/missing",
		"plugin_opt_config_file M/dynsec.json":  "plugin_opt_config_file U/data/dynsec.json",
		"auth_opt_password_file M/passwd":       "auth_opt_password_file U/passwd",
		"persistence_location M/":               "persistence_location U/data/",
		"log_dest file M/mosquitto.log":         "log_dest file U/log/unio.log",
		"log_dest stderr":                       "log_dest stderr",
		"pid_file /run/mosquitto/mosquitto.pid": "# pid_file /run/mosquitto/mosquitto.pid",
		"pid_file /run/broker.pid":              "pid_file /run/broker.pid",
		"certfile M/cert.pem":                   "certfile M/cert.pem",
		"connection site":                       "connection site",
		"bridge_cafile M/ca.pem":                "bridge_cafile M/ca.pem",
		"remote_password a  b":                  "remote_password a  b",
		"unknown M/x":                           "unknown M/x",
		"include_dir M/conf.d":                  "include_dir U/conf.d",
		"include_dir M/missing":                 "include_dir M/missing",
		// two files with the same name
		"password_file M/passwd\nacl_file M/site/passwd": "" +
			"password_file U/passwd\nacl_file U/passwd-2",
	} {
		p, short := planned(t, strings.Split(line, "\n")...)
		if got := short(string(p.Files[0].Text)); got != want+"\n" {
			t.Errorf("%s:\ngot  %q\nwant %q", line, got, want+"\n")
		}
	}
}

func TestTheBrokersUserOwnsOnlyWhatTheBrokerChanges(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		return // only root gives files away
	}
	const broker = 65533
	p, _ := planned(t, "include_dir M/conf.d", "password_file M/passwd",
		"plugin_opt_config_file M/dynsec.json")
	if _, err := p.Write(&files.Owner{UID: broker, GID: broker}); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"unio.conf": "0 65533 -rw-r-----", "conf.d/a.conf": "0 65533 -rw-r-----",
		"passwd": "65533 65533 -rw-------", "data/dynsec.json": "65533 65533 -rw-------",
		"data": "65533 65533 drwxr-xr-x",
	} {
		info, err := os.Stat(filepath.Join(p.To.Config, name))
		if err != nil {
			t.Fatal(err)
		}
		is := info.Sys().(*syscall.Stat_t)
		if got := fmt.Sprint(is.Uid, is.Gid, info.Mode()); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

func TestAFileThatAnotherUserHasReplacedIsNotCopied(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		return // another user can read no more than this one
	}
	dir := t.TempDir()
	secret, link := filepath.Join(dir, "secret"), filepath.Join(dir, "dynsec.json")
	conf := filepath.Join(dir, "mosquitto.conf")
	err := errors.Join(os.WriteFile(secret, []byte("root's"), 0o600), os.Symlink(secret, link),
		os.Lchown(link, 65533, 65533),
		os.WriteFile(conf, []byte("plugin_opt_config_file "+link+"\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	_, err = installation.New(conf, installation.Below(t.TempDir()))
	if err == nil || !strings.Contains(err.Error(), "root does not follow it") {
		t.Errorf("got %v", err)
	}
}

func TestAServiceGetsItsPasswordsInItsDataFolder(t *testing.T) {
	t.Parallel()
	from := t.TempDir()
	to := installation.Places{Config: t.TempDir(), Data: t.TempDir(), Log: t.TempDir()}
	servertest.Write(t, from+"/passwd", "ann:x\n")
	servertest.Write(t, from+"/mosquitto.conf", "password_file "+from+"/passwd\n")
	p, err := installation.New(from+"/mosquitto.conf", to)
	if err != nil {
		t.Fatal(err)
	}
	if got := string(p.Files[0].Text); got != "password_file "+to.Config+"/passwd\n" {
		t.Errorf("the configuration has %q", got)
	}
	undo, err := p.Write(nil)
	if err != nil {
		t.Fatal(err)
	}
	if target, err := os.Readlink(to.Config + "/passwd"); target != to.Data+"/passwd" {
		t.Errorf("the link leads to %q, %v", target, err)
	}
	undo()
	if left := p.InTheWay(); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

func TestTheServiceHasItsOwnUser(t *testing.T) {
	t.Parallel()
	conf := filepath.Join(t.TempDir(), "mosquitto.conf")
	servertest.Write(t, conf, "user mosquitto\n")
	to := installation.System()
	to.User = "unio"
	p, err := installation.New(conf, to)
	if err != nil || string(p.Files[0].Text) != "user unio\n" || len(p.Notes) != 1 {
		t.Errorf("%q, %q, %v", p.Files[0].Text, p.Notes, err)
	}
}

func TestWriteCreatesEverythingOrNothing(t *testing.T) {
	t.Parallel()
	p, short := planned(t, "include_dir M/conf.d", "password_file M/passwd")
	p.Add("max_qos 0")
	undo, err := p.Write(nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"unio.conf": "# Made by 'unio migrate' from M/mosquitto.conf, which was not changed.\n" +
			"max_qos 0\ninclude_dir U/conf.d\npassword_file U/passwd\n",
		"conf.d/a.conf": "max_qos 1\n", "passwd": "ann:x\n",
	} {
		text, err := os.ReadFile(filepath.Join(p.To.Config, name))
		if err != nil || short(string(text)) != want {
			t.Errorf("%s has %q, %v, want %q", name, short(string(text)), err, want)
		}
	}
	for _, name := range []string{"passwd", "unio.conf"} {
		// nobody else may read those of Mosquitto
		info, err := os.Stat(filepath.Join(p.To.Config, name))
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
	if err := p.CheckFree(); err == nil || strings.Count(err.Error(), "already exists") != 3 {
		t.Errorf("got %v", err)
	}
	undo()
	empty := func() {
		t.Helper()
		if entries, err := os.ReadDir(p.To.Config); err != nil || len(entries) > 0 {
			t.Errorf("left behind: %v, %v", entries, err)
		}
	}
	empty()

	last := p.Files[len(p.Files)-1]
	if err := os.WriteFile(last.Path, nil, 0o600); err != nil {
		// so that the last file cannot be created
		t.Fatal(err)
	}
	main := filepath.Join(p.To.Config, "unio.conf")
	servertest.Write(t, main, "of the package")
	if _, err := p.Write(nil); err == nil {
		t.Error("an existing file was replaced")
	}
	if text, err := os.ReadFile(main); err != nil || string(text) != "of the package" {
		t.Errorf("the configuration that was there has %q, %v", text, err)
	}
	for _, path := range []string{last.Path, main} {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	empty()
}

func TestIncludeDirInAnIncludedFileIsLeftOut(t *testing.T) {
	t.Parallel()
	p, short := planned(t, "include_dir M/.") // so mosquitto.conf includes itself
	if len(p.Files) != 2 || short(string(p.Files[1].Text)) != "# include_dir M/.\n" {
		t.Errorf("files: %v", p.Files)
	}
}

func TestARelativePathStillNamesTheFileThatStays(t *testing.T) {
	folder := t.TempDir()
	t.Chdir(folder)
	servertest.Write(t, "cert.pem", "")
	p, _ := planned(t, "certfile cert.pem", "keyfile missing.pem")
	want := "certfile " + filepath.Join(folder, "cert.pem") + "\nkeyfile missing.pem\n"
	if got := string(p.Files[0].Text); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
