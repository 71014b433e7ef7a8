//go:build unix

package unio_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

// namesAFile has a configuration for each way to name a file. FILE is in DIR, and ends in .conf.
// What follows "--" is the text of FLOWS.
var namesAFile = []string{
	"include_dir DIR", "acl_file FILE", "rules_file FILE", "password_file FILE", "admin_file FILE",
	"flow_file FILE", "auth_scram_file FILE", "auth_jwt_key_file FILE", "auth_jwt_jwks_file FILE",
	"auth_jwt_secret_file FILE", "auth_http_url http://localhost\nauth_http_header_file FILE",
	"auth_sql_query x\nauth_sql_url postgres://localhost/#?service=x&servicefil%65=FILE",
	"otlp_endpoint http://localhost\notlp_header_file FILE",
	"admin_oidc_issuer http://localhost\nadmin_oidc_client_id x\nadmin_oidc_role admin x\n" +
		"admin_oidc_client_secret_file FILE",
	"plugin mosquitto_dynamic_security.so\nplugin_opt_config_file FILE",
	"listener 8883\ncertfile FILE\nkeyfile FILE", "listener 8883\npsk_hint x\npsk_file FILE",
	"flow_file FLOWS--[schema.s]\ntype = 'json'\nfile = 'FILE'",
	"flow_file FLOWS--[connector.c]\ntype = 'nats'\nurl = 'nats://localhost'\ntoken_file = 'FILE'",
	"flow_file FLOWS--[connector.c]\ntype = 'nats'\nurl = 'nats://localhost'\n" +
		"credentials_file = 'FILE'",
}

// checkWith checks a configuration of namesAFile.
func checkWith(t *testing.T, text, file string) error {
	t.Helper()
	flows := filepath.Join(t.TempDir(), "flows")
	paths := strings.NewReplacer("FILE", file, "DIR", filepath.Dir(file), "FLOWS", flows)
	text, ofFlows, _ := strings.Cut(paths.Replace(text), "--")
	servertest.Write(t, flows, ofFlows)
	cfg, err := config.Parse("unio.conf", strings.NewReader(text))
	if err == nil {
		_, err = unio.CheckFiles(cfg)
	}
	return err
}

func TestNoFileIsReadWithoutALimit(t *testing.T) {
	t.Parallel()
	for want, create := range map[string]func(string) error{
		"regular file": func(path string) error { return syscall.Mkfifo(path, 0o600) },
		"is larger than": func(path string) error { // it has no blocks on the disk
			return errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 1<<30))
		},
	} {
		file := filepath.Join(t.TempDir(), "x.conf")
		if err := create(file); err != nil {
			t.Fatal(err)
		}
		for _, text := range namesAFile {
			if err := checkWith(t, text, file); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%q: %.300v, want %q", text, err, want)
			}
		}
	}
	if err := checkWith(t, "acl_file FILE\npassword_file FILE", os.DevNull); err != nil {
		t.Errorf("the null device: %v", err)
	}
	if _, err := config.Load("/dev/zero"); !strings.Contains(fmt.Sprint(err), "is larger than") {
		t.Errorf("a main file without an end: %v", err)
	}
}

func TestAFileOfMistakesIsNotReadToItsEnd(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "x.conf")
	servertest.Write(t, file, strings.Repeat("what\n", 2000))
	for _, text := range namesAFile {
		if all, _ := errors.AsType[config.Errors](checkWith(t, text, file)); len(all) > 101 {
			t.Errorf("%q: %d mistakes", text, len(all))
		}
	}
}

func TestTheCheckReadsTheSecretOfACluster(t *testing.T) {
	t.Parallel()
	for _, path := range []string{filepath.Join(t.TempDir(), "missing"), t.TempDir(), os.DevNull} {
		node := nodetest.OnSocket(t)
		node.DataDir, node.Member = node.Dir, &nodetest.Member{SecretFile: path}
		_, err := unio.CheckFiles(node.Parse(t))
		if err == nil || !strings.Contains(err.Error(), "cluster_secret_file") {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestTheCheckDoesNotMissAFileThatTheClusterHas(t *testing.T) {
	t.Parallel()
	node := nodetest.OnSocket(t, "password_file DIR/passwd")
	node.DataDir, node.Member = node.Dir, &nodetest.Member{}
	cfg, dir := node.Parse(t), node.Dir
	if _, err := unio.CheckFiles(cfg); err == nil {
		t.Error("nobody has the file, and it is not missed")
	}
	if err := os.MkdirAll(filepath.Join(dir, "cluster/access"), 0o700); err != nil {
		t.Fatal(err)
	}
	servertest.Write(t, filepath.Join(dir, "cluster/access/password_file"), "")
	if _, err := unio.CheckFiles(cfg); err != nil {
		t.Error(err)
	}
}
