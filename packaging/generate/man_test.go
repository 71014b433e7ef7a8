//go:build e2e

package main

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli"
)

// page returns the text of a man page.
func page(t *testing.T, path string) string {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	r, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestManPageOfTheConfigurationHasEveryOption(t *testing.T) {
	t.Parallel()
	m := manual{source: "unio 1.2.3", date: time.Unix(0, 0).UTC(), folder: t.TempDir()}
	if err := m.writeConfiguration("../../docs/unio.conf.md"); err != nil {
		t.Fatal(err)
	}
	text := page(t, filepath.Join(m.folder, "unio.conf.5.gz"))
	for _, option := range config.Options() {
		if !strings.Contains(text, option.Name) {
			t.Errorf("%s is missing", option.Name)
		}
	}
	for _, markdown := range []string{"|---", "](", "<!--"} {
		if strings.Contains(text, markdown) {
			t.Errorf("the page has %q of Markdown", markdown)
		}
	}
}

func TestManPagesOfToolsHaveTheirOptions(t *testing.T) {
	t.Parallel()
	m := manual{source: "unio 1.2.3", date: time.Unix(0, 0).UTC(), folder: t.TempDir()}
	if err := m.writeCommands(cli.Command("1.2.3")); err != nil {
		t.Fatal(err)
	}
	for name, option := range map[string]string{
		"unio": "test-config", "unio-sub": "exit-on-suback", "unio-db-restore": "force",
	} {
		text := page(t, filepath.Join(m.folder, name+".1.gz"))
		if !strings.Contains(strings.ReplaceAll(text, `\-`, "-"), "--"+option) {
			t.Errorf("the page of %s has no --%s", name, option)
		}
	}
}
