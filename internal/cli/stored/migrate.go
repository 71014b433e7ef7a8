package stored

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/migrate"
	"github.com/uniomq/unio/internal/migrate/installation"
	"github.com/uniomq/unio/store/disk"
)

// migration is one call of unio migrate.
type migration struct {
	storeFlags
	source  string // the path of mosquitto.db
	to      string // the folder for a whole installation
	dryRun  bool
	replace bool
	filters []string
	caFile  string
	aws     awsFlags
	emqx    emqxFlags
}

// migrateCommand returns the command "unio migrate", which takes over an installed Mosquitto, or
// only the data that it has stored.
func migrateCommand(load Load) *cobra.Command {
	m := migration{storeFlags: storeFlags{load: load}}
	var file string
	cmd := &cobra.Command{
		Use: `migrate [--check] [--to FOLDER] [--db FILE] [--replace] [FILE]
  unio migrate --from FILE [--db FILE] [--store FOLDER] [--dry-run]
  unio migrate --from mqtt://[USER@]HOST [--to URL] [-t FILTER] [--check] [--replace]
  unio migrate --from aws --to URL --key FILE [--only KINDS] [--check] [--replace] [--delete]
  unio migrate --from emqx [--to FOLDER] [--hash ALGORITHM] [--no-match allow] [--check] FILE...`,
		Short: "Migrate from an installed Mosquitto, from EMQX, or from AWS IoT Core",
		Long: `Migrate creates a Unio configuration from Mosquitto's configuration FILE, by default
` + installation.MosquittoConfig() + `, with copies of its password, ACL and other files, and
imports Mosquitto's stored data. It never changes Mosquitto's files. If a Unio file is in
the way, nothing is written, unless --replace is given to rename it.

Start with --check: it reports what will differ and writes nothing.

With --from, the command imports only the stored data, for a broker that keeps using
Mosquitto's configuration.

With a URL, it copies the retained messages of any running broker to the one at --to, by
default mqtt://localhost. Topics that have one there are kept, unless --replace is given. It
asks for the password of a USER.

With --from aws, it copies a fleet from AWS IoT Core to the running Unio at --to, with the
credentials that the aws CLI would use. It only reads from AWS, resumes after an interruption,
and can be repeated until the devices have moved.

With --from emqx, it creates a configuration from EMQX's users (FILE.csv or FILE.json), its
acl.conf, and the rules of its /api/v5/rules (FILE.json). It lists what it cannot convert, grants
no access for that, and then exits with status 1.`,
		Example: `  unio migrate --check
  unio migrate --to /tmp/try /etc/mosquitto/mosquitto.conf`,
		Args: func(cmd *cobra.Command, args []string) error {
			if m.isFromEMQX(args) {
				return nil
			}
			return exit.AtMost(1)(cmd, args)
		},
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("config-file") {
				if len(args) > 0 || m.configFile != "" {
					return exit.Usage(exit.Invalid,
						errors.New("expected only one of -c, --from and FILE"))
				}
				args = []string{file}
			}
			switch live := strings.Contains(m.configFile, "://"); {
			case m.emqx != emqxFlags{} && !m.isFromEMQX(args):
				return exit.Usage(exit.Invalid,
					errors.New("--hash and --no-match need --from emqx"))
			case m.isFromAWS():
				return m.copyFromAWS(cmd, args)
			case m.aws.given() != "":
				return exit.Usage(exit.Invalid, fmt.Errorf("--%s needs --from aws", m.aws.given()))
			case m.isFromEMQX(args):
				return m.convertEMQX(cmd, args)
			case live && (m.source != "" || m.folder != "" || len(args) > 0):
				return exit.Usage(exit.Invalid, errors.New("a URL takes no --db, --store or FILE"))
			case live:
				return exit.Failed(m.copyRetained(cmd))
			case len(m.filters) > 0 || m.caFile != "",
				m.configFile != "" && (m.to != "" || m.replace):
				return exit.Usage(exit.Invalid, errors.New("these flags need --from with a URL"))
			case m.configFile != "" || m.folder != "":
				return m.run(cmd, args)
			}
			return m.installation(cmd, append(args, installation.MosquittoConfig())[0])
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVarP(&file, "config-file", "c", "",
		"Mosquitto's configuration `FILE`; the same as the argument")
	flags.BoolVar(&m.dryRun, "check", false, "report what will differ, and write nothing")
	flags.StringVar(&m.to, "to", "",
		"write everything to this `FOLDER` instead of the system directories, for a trial")
	flags.StringVar(&m.source, "db", "", "the mosquitto.db, if it is another `FILE`")
	flags.BoolVar(&m.replace, "replace", false,
		"rename Unio files and stored data that are in the way")
	flags.StringVar(&m.configFile, "from", "",
		"import only the stored data, for a broker with this configuration `FILE`")
	flags.StringVar(&m.folder, "store", "",
		"with --from: the store to create, if it is another `FOLDER`")
	flags.BoolVar(&m.dryRun, "dry-run", false, "the same as --check")
	flags.StringArrayVarP(&m.filters, "topic", "t", nil, "with a URL: copy only this `FILTER`")
	flags.StringVar(&m.caFile, "cafile", "", "with a URL or aws: a `FILE` with the CAs of the brokers")
	m.aws.addTo(cmd)
	m.emqx.addTo(cmd)
	return cmd
}

// run takes over only the stored data.
func (m *migration) run(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return exit.With(exit.Invalid,
			fmt.Errorf("--from and --store are for the stored data alone; expected no FILE, not %q",
				args[0]))
	}
	if m.configFile == "" && (m.source == "" || m.folder == "") {
		return exit.Usage(exit.Invalid,
			errors.New("expected --from FILE, or both --db and --store"))
	}
	cfg, dir, err := m.resolve()
	if err != nil {
		return err
	}
	if m.source == "" {
		m.source = cfg.MosquittoDB()
	}
	if cfg != nil && !cfg.Persistence {
		fmt.Fprintf(cmd.ErrOrStderr(),
			"Warning: persistence is false in %s: a broker with it will not read the store.\n",
			m.configFile)
	}
	if cfg != nil {
		for _, w := range cfg.Differences {
			fmt.Fprintf(cmd.ErrOrStderr(), "Note: %s.\n", w)
		}
	}
	if err := m.takeOver(cmd, cfg, dir); err != nil {
		return exit.With(exit.Failure, err)
	}
	return nil
}

func (m *migration) takeOver(cmd *cobra.Command, cfg *config.Config, dir string) error {
	if err := disk.CheckEmpty(dir); err != nil {
		return explain(err)
	}
	db, err := migrate.ReadFile(m.source)
	if err != nil {
		return err
	}
	content, report, err := migrate.Plan(db, migrate.OptionsOf(cfg))
	if err != nil {
		return fmt.Errorf("%s: %w", m.source, err)
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "From %s to %s.\n", m.source, dir)
	if _, err := report.WriteTo(out); err != nil {
		return err
	}
	if m.dryRun {
		fmt.Fprintln(out, "\nNothing was written.")
		return nil
	}
	if err := importAll(dir, content, m.newFolder(cfg), cmd.ErrOrStderr()); err != nil {
		return explain(err)
	}
	fmt.Fprintln(out, "\nEverything is written.")
	return nil
}

// importAll creates a store. If errOut is a terminal, it shows there how far it is.
func importAll(dir string, c *disk.Content, o disk.NewFolder, errOut io.Writer) error {
	p := terminal.NewProgress(errOut)
	o.Progress = func(written, all int) {
		p.Show(fmt.Sprintf("%d of %d sessions and retained messages are written", written, all))
	}
	defer p.Clear()
	return disk.Import(dir, c, o)
}
