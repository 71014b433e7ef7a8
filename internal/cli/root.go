package cli

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/datadir"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/setup"
)

// flags are the flags of the broker.
type flags struct {
	configFile string
	ports      ports
	verbose    bool
	quiet      bool
	testConfig bool
	daemon     bool
	keyLog     string
	problems   []string // They become Config.Problems.
	// isEphemeral is true for a broker that stores nothing, and has no default admin listeners.
	isEphemeral bool
	// sockets are open on the ports that -p 0 has taken.
	sockets []net.Listener
	// folder is the default folder for data. It is nil until a configuration has been read.
	folder *datadir.Default
	// remoteSetup offers the setup to a browser on another host.
	remoteSetup bool
	// setupHost is the value of setupHostVariable.
	setupHost string
	// isBrief is true if a person starts a broker that has no configuration.
	isBrief bool
	// isWindowsService is true if the service manager of Windows has started the broker.
	isWindowsService bool
	// defaultSocket has the result of adminSocket.
	defaultSocket struct {
		once sync.Once
		path string
		err  error
	}
	// installer is nil unless the console may set up the broker.
	installer *setup.Installer
}

// adminSocket returns the socket for operators if the configuration names none. It is the same
// after the process has changed its user.
func (f *flags) adminSocket() (string, error) {
	socket := &f.defaultSocket
	socket.once.Do(func() { socket.path, socket.err = client.DefaultSocket() })
	return socket.path, socket.err
}

// newRoot returns the command unio with its subcommands.
func newRoot(program Program) *cobra.Command {
	var f flags
	root := &cobra.Command{
		Use:   "unio [-c FILE] [-d] [-p PORT] [-q] [-v] [--test-config]",
		Short: "unio is an MQTT broker for MQTT 3.1, 3.1.1 and 5.0.",
		Long: `unio is an MQTT broker for MQTT 3.1, 3.1.1 and 5.0.

Without a configuration file it listens on port 1883 on localhost only and
accepts all clients. The file has the syntax of mosquitto.conf(5). Without arguments
and on a terminal, it reads the unio.conf of the current folder, if that is yours.

It stores sessions and messages unless the file has 'persistence false', and says where.

'unio init' writes a configuration with LAN access, a user and TLS.
The web console is at http://127.0.0.1:9883, and 'unio console' logs you in.`,
		Example: `  unio -c unio.conf
  unio -c unio.conf --test-config  # only check the file
  unio -p 0                        # a broker for a test`,
		Version: program.Version,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f.isEphemeral = f.isEphemeral || slices.Contains(f.ports, 0)
			return serveWithSetup(cmd, program, &f)
		},
		DisableFlagsInUseLine: true,
		SilenceErrors:         true, // also for all subcommands, like the flag errors below
		SilenceUsage:          true,
	}
	root.SetFlagErrorFunc(exit.InvalidFlag)
	fs := root.Flags()
	fs.SortFlags = false
	fs.StringVarP(&f.configFile, "config-file", "c", "", "read the configuration from `FILE`")
	fs.BoolVarP(&f.daemon, "daemon", "d", false, "run in the background once the broker is ready")
	fs.VarP(&f.ports, "port", "p",
		"listen on `PORT`; may be repeated; ignored if the file names a listener; "+
			"0 is --ephemeral on a free port")
	fs.BoolVar(&f.isEphemeral, "ephemeral", false,
		"for tests: store nothing, open no console, and print the port when clients can connect")
	fs.BoolVarP(&f.verbose, "verbose", "v", false, "log everything, whatever the file says")
	fs.BoolVarP(&f.quiet, "quiet", "q", false, "log nothing, whatever the file says")
	fs.BoolVar(&f.testConfig, "test-config", false,
		"check the configuration and exit: status 0 or 3; with -v show it, each value with its origin")
	fs.StringVar(&f.keyLog, "tls-keylog", "",
		"write the keys of TLS connections to `FILE`, to decrypt the traffic")
	fs.BoolVar(&f.remoteSetup, "remote-setup", false,
		"print a link with which a browser on another host sets up a broker in this folder")
	return root
}

// ports is the value of the flag -p.
type ports []uint16

// String returns the ports with commas between them.
func (p *ports) String() string {
	texts := make([]string, len(*p))
	for i, port := range *p {
		texts[i] = strconv.Itoa(int(port))
	}
	return strings.Join(texts, ",")
}

// Set adds a port.
func (p *ports) Set(s string) error {
	port, err := strconv.ParseUint(s, 10, 16)
	if err != nil {
		return fmt.Errorf("expected a port, 1 to 65535, or 0 for a free one")
	}
	*p = append(*p, uint16(port))
	return nil
}

// Type names the kind of value in the usage.
func (p *ports) Type() string { return "port" }
