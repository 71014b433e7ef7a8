// Package setup is the command "unio init", which writes a first configuration. Its [Installer]
// does the same for the console.
package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/files"
)

// answers are what the user wants, from flags or questions.
type answers struct {
	dir, user                   string
	password                    []byte
	names                       []string
	lan, tls, lanConsole, force bool
	port, tlsPort, consolePort  uint16
	features

	// takesOver is the default folder whose data the first start gets, or empty.
	takesOver string
}

// Command returns the command "unio init".
func Command() *cobra.Command {
	var a answers
	cmd := &cobra.Command{
		Use:   "init [--user NAME] [--dir FOLDER] [OPTION...]",
		Short: "Write a configuration with LAN access, a user, TLS and persistence",
		Long: `Init asks a few questions, and writes a configuration, a password file and a TLS
certificate for this host's names and addresses. With --user it asks only for the password. If
standard input is not a terminal, its first line is the password. Only flags switch on
tenants, things, and the private hosts that flows may reach.

If Unio is installed as a package, it sets up the service, and needs root. Otherwise the files go
into the current directory. It asks before it changes a file. The first start with these files
takes over what was stored by default with the file that it replaces, or without one on its port.`,
		Example: `  unio init
  echo secret | unio init --user sensor --dir broker --name mqtt.example.com`,
		Args: exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return exit.Failed(a.run(cmd))
		},
		DisableFlagsInUseLine: true,
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&a.user, "user", "", "the `NAME` of the first MQTT user")
	fs.StringVarP(&a.dir, "dir", "d", "", "write all files to `FOLDER`")
	fs.BoolVar(&a.lan, "lan", true, "accept clients from other hosts; --lan=false for none")
	fs.BoolVar(&a.tls, "tls", true, "add a TLS listener; --tls=false for none")
	fs.StringSliceVar(&a.names, "name", nil, "another `HOST` name or address for the certificate")
	fs.BoolVar(&a.lanConsole, "lan-console", false, "serve the console to other hosts, over TLS")
	a.addFlags(fs)
	fs.Uint16Var(&a.port, "port", 1883, "the `PORT` for MQTT")
	fs.Uint16Var(&a.tlsPort, "tls-port", 8883, "the `PORT` for MQTT over TLS")
	fs.Uint16Var(&a.consolePort, "console-port", 9883, "the `PORT` for the console")
	fs.BoolVar(&a.force, "force", false, "change existing files without asking")
	return cmd
}

func (a *answers) run(cmd *cobra.Command) error {
	in, prompts := cmd.InOrStdin(), cmd.ErrOrStderr()
	l, err := layoutOf(a.dir)
	interactive := a.user == "" && ask.IsTerminal(in)
	if err == nil && interactive {
		err = a.interview(cmd)
	}
	if err != nil {
		return err
	}
	if err := a.check(); err != nil {
		return exit.Usage(exit.Invalid, err)
	}
	if there := l.existing(); len(there) > 0 && !a.force {
		list := strings.Join(there, ", ")
		if yes, _ := ask.Confirm(in, prompts, "Change "+list+"?"); !yes {
			return fmt.Errorf("nothing was written, because of %s: use --force to change "+
				"existing files, or another --dir", list)
		}
	}
	if a.password, err = ask.Password(in, prompts); err != nil {
		return err
	}
	if err := l.write(a, prompts); err != nil {
		return files.Explain(err)
	}
	_, err = io.WriteString(cmd.OutOrStdout(), l.nextSteps(a))
	return err
}

// interview asks about the listeners and the first user, unless flags have the answers.
func (a *answers) interview(cmd *cobra.Command) (err error) {
	in, prompts := cmd.InOrStdin(), cmd.ErrOrStderr()
	yesNo := func(flag, question string, answer *bool) {
		if err == nil && !cmd.Flags().Changed(flag) {
			*answer, err = ask.YesNo(in, prompts, question, *answer)
		}
	}
	yesNo("lan", "Accept devices from the network?", &a.lan)
	yesNo("tls", "Create a TLS certificate?", &a.tls)
	if a.lan && a.tls {
		yesNo("lan-console", "Serve the web console to the network, too?", &a.lanConsole)
	}
	if err == nil {
		a.user, err = ask.Line(in, prompts, "Name of the first MQTT user [device]: ")
	}
	a.user = cmp.Or(a.user, "device")
	a.history = a.history || !cmd.Flags().Changed("history")
	return err
}

func (a *answers) check() error {
	ports := map[uint16]bool{0: true, a.port: true, a.tlsPort: true, a.consolePort: true}
	switch {
	case a.user == "":
		return errors.New("expected --user NAME, because standard input is not a terminal")
	case len(ports) < 4:
		return errors.New("expected --port, --tls-port and --console-port to differ, and not be 0")
	case !a.tls && (a.lanConsole || len(a.names) > 0):
		return errors.New("--lan-console and --name need TLS")
	}
	return errors.Join(auth.CheckName(a.user), a.features.check(a.user))
}
