// Package nodetest writes the configuration of a node and of a cluster, and starts a node as a
// process. It does not link the broker, and most of it needs no testing.TB, so the programs that
// test or measure a built command use it, too.
//
// A test usually starts its nodes through another package: uniotest runs a node in the test's
// process, and clitest runs it as a process of the command.
package nodetest

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const loopback = "127.0.0.1"

// Config is the configuration of one node. Only Dir is required. Another field that is empty adds
// no line, except for DataDir.
type Config struct {
	Dir string // the folder of the configuration file

	Host   string // the IP address of the first listener; 127.0.0.1 if it is empty
	Port   int    // the TCP port of the first listener
	Socket string // the Unix socket of the first listener, if it has no Port

	AdminSocket string  // the Unix socket of the admin API
	DataDir     string  // the folder of the store; without it the node has no persistence
	Member      *Member // the node's place in a cluster, which needs a DataDir

	// Lines follow the first listener, so they can set its options. In them, "DIR/" stands for Dir.
	Lines []string
}

// OnPort returns a configuration in a new folder, with a listener on a free port of 127.0.0.1 and
// an admin socket.
func OnPort(t testing.TB, lines ...string) *Config {
	t.Helper()
	c := inNewFolder(t, lines)
	c.Port = testenv.FreePort(t)
	return c
}

// OnSocket is like [OnPort], but the listener is a Unix socket in the folder.
func OnSocket(t testing.TB, lines ...string) *Config {
	t.Helper()
	c := inNewFolder(t, lines)
	c.Socket = filepath.Join(c.Dir, "mqtt")
	return c
}

func inNewFolder(t testing.TB, lines []string) *Config {
	t.Helper()
	dir := testenv.ShortDir(t)
	return &Config{Dir: dir, AdminSocket: filepath.Join(dir, "admin"), Lines: slices.Clone(lines)}
}

// Address returns where clients connect: "host:port", or the path of the socket.
func (c *Config) Address() string {
	if c.Port == 0 {
		return c.Socket
	}
	return joinHostPort(c.Host, c.Port)
}

func joinHostPort(host string, port int) string {
	return net.JoinHostPort(cmp.Or(host, loopback), strconv.Itoa(port))
}

// File returns the path of the configuration file.
func (c *Config) File() string { return filepath.Join(c.Dir, "unio.conf") }

// Content returns the text of the configuration file.
func (c *Config) Content() string {
	// A broker that root starts would otherwise become a user who may not read the test's files.
	lines := []string{"user root"}
	if c.DataDir != "" {
		lines = append(lines, "persistence true", "persistence_location "+c.DataDir+"/")
	} else {
		lines = append(lines, "persistence false")
	}
	if c.Member != nil {
		lines = append(lines, c.Member.Lines()...)
	}
	if c.AdminSocket != "" {
		lines = append(lines, "admin_listener 0 "+c.AdminSocket)
	}
	switch {
	case c.Port != 0:
		lines = append(lines, fmt.Sprintf("listener %d %s", c.Port, cmp.Or(c.Host, loopback)))
	case c.Socket != "":
		lines = append(lines, "listener 0 "+c.Socket)
	}
	for _, line := range c.Lines {
		lines = append(lines, strings.ReplaceAll(line, "DIR/", c.Dir+"/"))
	}
	return strings.Join(lines, "\n") + "\n"
}

// WriteFile writes the configuration file. It creates Dir and DataDir if they do not exist.
func (c *Config) WriteFile() error {
	for _, dir := range []string{c.Dir, cmp.Or(c.DataDir, c.Dir)} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	return os.WriteFile(c.File(), []byte(c.Content()), 0o600)
}

// TryParse returns the configuration as a server takes it. It writes no file.
func (c *Config) TryParse() (*config.Config, error) {
	return config.Parse("unio.conf", strings.NewReader(c.Content()))
}

// Parse is like TryParse, but an error fails the test.
func (c *Config) Parse(t testing.TB) *config.Config {
	t.Helper()
	cfg, err := c.TryParse()
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}
