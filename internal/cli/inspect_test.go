//go:build unix

package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/inspect"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

func TestMistakesInTheTLSOfBridgesAreFound(t *testing.T) {
	t.Parallel()
	conf := filepath.Join(t.TempDir(), "unio.conf")
	text := "connection x\naddress 192.0.2.1\ntopic a\nbridge_cafile /none/ca.pem\n" +
		"bridge_ciphers fast\n"
	servertest.Write(t, conf, text)
	cfg, err := config.Check(conf)
	if err != nil {
		t.Fatal(err)
	}
	_, err = inspect.Files(cfg, conf)
	for _, want := range []string{
		":4: bridge_cafile: /none/ca.pem: no such file or directory",
		`:5: bridge_ciphers: "fast" is no cipher suite`,
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestTheBrokerMustReadItsHeadersAsItsUser(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf, header := filepath.Join(dir, "unio.conf"), filepath.Join(dir, "header")
	for path, text := range map[string]string{
		header: "a line without a colon\n",
		conf:   "user nobody\notlp_endpoint http://localhost\notlp_header_file " + header + "\n",
	} {
		servertest.Write(t, path, text)
	}
	cfg, err := config.Check(conf)
	if err != nil {
		t.Fatal(err)
	}
	wants := []string{":3: otlp_header_file: expected lines NAME: VALUE in "}
	if os.Geteuid() == 0 {
		wants = append(wants, ":3: otlp_header_file: the broker's user nobody may not read ")
	}
	_, err = inspect.Files(cfg, conf)
	for _, want := range wants {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
