// Package cert is the command "unio cert", which makes an authority and the certificates that it
// signs, for servers and for clients.
//
// All files of an authority are in one folder: NAME.crt is a certificate, and NAME.key its key. The
// command replaces the key of a server only for --rsa. So otherwise a broker that uses the files
// always has a certificate that fits its key.
package cert

import (
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
)

// call is one call of a subcommand.
type call struct {
	dir         folder
	out, errOut io.Writer
	now         time.Time
	rsa         bool // The key must be of RSA.
	keepKey     bool // A client that has files already keeps its key.
}

// Command returns the command "unio cert".
func Command() *cobra.Command {
	var c call
	cmd := &cobra.Command{
		Use:   "cert",
		Short: "Create TLS certificates",
		Long: `Cert creates TLS certificates with P-256 keys, signed by your own certificate
authority (CA). The first call creates the CA. All files are in one directory:

  ca.crt      the CA certificate; clients need it
  ca.key      its key; keep it secret, and back it up
  NAME.crt    the certificate of a server or a client
  NAME.key    its key`,
		Example: `  unio cert server broker.lan 192.168.1.10
  unio cert client thermostat
  unio cert renew broker.lan`,
		Args: exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	dir := (*string)(&c.dir)
	cmd.PersistentFlags().StringVarP(dir, "dir", "d", "certs", "the `FOLDER` for the files")
	cmd.AddCommand(c.serverCommand(), c.clientCommand(), c.renewCommand(), c.listCommand())
	return cmd
}

func (c *call) serverCommand() *cobra.Command {
	cmd := c.subcommand("server [NAME...] [-d FOLDER] [--rsa]", c.server)
	cmd.Args = cobra.ArbitraryArgs
	cmd.Short = "Create a server certificate for a broker"
	cmd.Long = `Server creates a broker's certificate. List all host names and IP addresses that
clients use to connect. The first one also names the files. If the files exist, the
certificate is replaced by one with these names, and the key is kept.

Without names, it makes server.crt again, the certificate of 'unio init' and of the set-up.
That gets the present names and addresses of this host, in addition to those that it has.

If root runs the command, both files are readable by the broker's user.`
	cmd.Example = "  unio cert server broker.lan 192.168.1.10"
	cmd.Flags().BoolVar(&c.rsa, "rsa", false, "use an RSA key, which Tasmota needs; it replaces another kind")
	return cmd
}

func (c *call) clientCommand() *cobra.Command {
	cmd := c.subcommand("client NAME... [-d FOLDER] [--keep-key]", c.clients)
	cmd.Short = "Create client certificates"
	cmd.Long = `Client creates a certificate for each name. With use_identity_as_username true, the
broker uses this name as the username. The certificates expire with their CA.

If the files exist, both the certificate and the key are replaced. Brokers still accept the old
ones. 'unio user add NAME --cert' creates a certificate that 'unio user remove' revokes.`
	cmd.Flags().BoolVar(&c.keepKey, "keep-key", false, "keep the key of a client that has one")
	return cmd
}

func (c *call) renewCommand() *cobra.Command {
	cmd := c.subcommand("renew NAME... [-d FOLDER]", c.renew)
	cmd.Short = "Renew certificates"
	cmd.Long = `Renew replaces certificates with new ones that have the same key and names and a
full validity period. A running broker uses the new file immediately. The name ca
renews the CA.`
	return cmd
}

// subcommand returns a command that takes names.
func (c *call) subcommand(use string, run func(names []string) error) *cobra.Command {
	return &cobra.Command{
		Use: use,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return exit.Usage(exit.Invalid, errors.New("expected a name"))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c.out, c.errOut, c.now = cmd.OutOrStdout(), cmd.ErrOrStderr(), time.Now()
			return exit.Failed(run(args))
		},
		DisableFlagsInUseLine: true,
	}
}
