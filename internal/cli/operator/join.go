package operator

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/cli/datadir"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/lib/files"
)

// invitation is what a machine needs to join a cluster.
type invitation struct {
	Name   string `json:"name"`
	Seed   string `json:"seed"`
	Secret string `json:"secret"`
}

// token returns the invitation as one word.
func (i invitation) token() (string, error) {
	data, err := json.Marshal(i)
	return base64.RawURLEncoding.EncodeToString(data), err
}

func invitationOf(token string) (i invitation, err error) {
	data, err := base64.RawURLEncoding.DecodeString(strings.TrimSpace(token))
	if err == nil {
		err = json.Unmarshal(data, &i)
	}
	if err != nil || i.Name == "" || i.Seed == "" || i.Secret == "" {
		return i, exit.Usage(exit.Invalid,
			errors.New("the token is incomplete: copy all of it from the output of 'unio cluster "+
				"init'"))
	}
	return i, nil
}

// machine is a machine that init or join sets up.
type machine struct {
	t     *target
	file  string
	start bool
	force bool // it forgets the cluster that it was in
}

func (m *machine) command(use, short, long string) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Long: long}
	cmd.Flags().BoolVar(&m.start, "start", false, "also start the broker, in the background")
	return cmd
}

var errNoFile = errors.New("expected -c with the broker's configuration file")

const aboutFile = `
The cluster options are added to the configuration FILE. If the file does not exist, it is
created for a local trial, with a data directory next to it.`

// initCluster returns the command "unio cluster init".
func (t *target) initCluster() *cobra.Command {
	m := &machine{t: t}
	var name string
	cmd := m.command("init -c FILE [--name NAME] [--start]", "Create a cluster with this node",
		`Init makes this node the first of a new cluster. It prints a token that other nodes pass to
'unio cluster join'. Anyone who has the token can read and change everything
in the cluster.`+aboutFile)
	cmd.Example = "  unio cluster init -c /etc/unio/unio.conf > token"
	cmd.Args = exit.NoArguments
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return exit.Failed(m.setUp(cmd, invitation{Name: name, Secret: cluster.NewSecret()}))
	}
	cmd.Flags().StringVar(&name, "name", "home", "the `NAME` of the cluster")
	return cmd
}

// clusterToken returns the command "unio cluster token".
func (t *target) clusterToken() *cobra.Command {
	return &cobra.Command{
		Use:   "token -c FILE",
		Short: "Print the token for joining through this node",
		Long: `Token prints the token that 'unio cluster join' needs on a new node. Anyone who has
it can read and change everything in the cluster. The new node joins through this one, which
must be running.`,
		Args: exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := t.load(t.configFile)
			if err != nil {
				return exit.With(exit.OfConfig(err), err)
			}
			secrets, err := cluster.ReadSecrets(cfg.ClusterSecret())
			if err == nil && (len(secrets) == 0 || cfg.Cluster.Name == "") {
				if t.configFile == "" {
					return exit.Failed(errNoFile)
				}
				err = fmt.Errorf("%s is not in a cluster, or has no secret: 'unio cluster init' "+
					"creates a cluster",
					t.configFile)
			}
			if err != nil {
				return exit.Failed(err)
			}
			return exit.Failed(printToken(cmd, invitation{
				cfg.Cluster.Name, cluster.Advertised(cfg), secrets[len(secrets)-1],
			}))
		},
	}
}

func printToken(cmd *cobra.Command, i invitation) error {
	token, err := i.token()
	if err != nil {
		return err
	}
	if jsonout.Reshaped(cmd) {
		return writeJSON(cmd.OutOrStdout(), map[string]string{"token": token})
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), token)
	return err
}

// joinCluster returns the command "unio cluster join".
func (t *target) joinCluster() *cobra.Command {
	m := &machine{t: t}
	cmd := m.command("join [TOKEN | - | --token-file FILE] -c FILE [--start] [--force]",
		"Add this node to a cluster",
		`Join adds this node to a cluster. TOKEN comes from 'unio cluster init' on the first node.
The node must have no data, such as sessions, retained or queued messages, or things.
With --force, a node that was in a cluster before joins as a new node, and its stored data is
deleted. Its broker must be stopped.

Other users can see a TOKEN on the command line. With - it is read from standard input.`+aboutFile)
	cmd.Example = "  unio cluster join -c /etc/unio/unio.conf --token-file token"
	cmd.Flags().BoolVar(&m.force, "force", false,
		"delete the data of a node that was in a cluster before")
	file := cmd.Flags().String("token-file", "", "read the token from this `FILE`")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if *file != "" {
			return exit.Arguments()(cmd, args)
		}
		return exit.Arguments("TOKEN")(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		token, err := readToken(cmd.InOrStdin(), *file, args)
		if err != nil {
			return exit.Failed(fmt.Errorf("read the token: %w", err))
		}
		i, err := invitationOf(token)
		if err != nil {
			return err
		}
		return exit.Failed(m.setUp(cmd, i))
	}
	return cmd
}

// maxToken is how many bytes of a token are read.
const maxToken = 64 << 10

// readToken returns the token in a file, in standard input, or in the arguments.
func readToken(in io.Reader, file string, args []string) (string, error) {
	switch {
	case file == "" && args[0] != "-":
		return args[0], nil
	case file != "" && file != "-":
		f, err := os.Open(file)
		if err != nil {
			return "", err
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(in, maxToken))
	return strings.TrimPrefix(string(text), "\ufeff"), err
}

// setUp writes the configuration and the secret, and starts the broker. If i has no seed, the
// machine is the first one.
func (m *machine) setUp(cmd *cobra.Command, i invitation) error {
	if m.file = m.t.configFile; m.file == "" {
		return exit.Usage(exit.Invalid, errNoFile)
	}
	cfg, forgets, err := m.writeConfig(cmd, i)
	if err == nil && forgets { // only now, when all has worked that can be taken back
		err = cluster.Forget(cfg)
	}
	if err == nil {
		err = writeState(cfg, i)
	}
	if err != nil {
		return err
	}
	if m.start {
		if err := m.run(cmd); err != nil {
			return err
		}
	}
	if i.Seed != "" {
		return nil
	}
	i.Seed = cluster.Advertised(cfg)
	fmt.Fprintln(cmd.ErrOrStderr(), "Other nodes join with: unio cluster join -c FILE TOKEN")
	return printToken(cmd, i)
}

// writeState writes the secret and, for the first machine, the identity.
func writeState(cfg *config.Config, i invitation) error {
	err := cluster.WriteSecret(cfg.ClusterSecret(), i.Secret)
	if errors.Is(err, fs.ErrExist) {
		return hasSecret(cfg)
	}
	if err == nil && i.Seed == "" {
		err = cluster.Init(cfg)
	}
	if err != nil {
		return err
	}
	user, err := account.Of(cfg)
	if err != nil || user == nil {
		return err
	}
	// the broker reads the secret after it has changed to this user
	return errors.Join(files.GiveFolder(cfg.PersistenceLocation, user.Owner()),
		files.GiveTree(cfg.ClusterFolder(), user.Owner()))
}

func hasSecret(cfg *config.Config) error {
	return fmt.Errorf("%s exists: this node is already in a cluster", cfg.ClusterSecret())
}

// giveFiles gives the files that all machines share to the user of the broker, which writes them.
func giveFiles(cmd *cobra.Command, cfg *config.Config) error {
	user, err := account.Of(cfg)
	if err != nil || user == nil {
		return err
	}
	if err := files.GiveFolder(cfg.PersistenceLocation, user.Owner()); err != nil {
		return err
	}
	for _, f := range documents.FilesOf(cfg) {
		if _, err := os.Stat(f.Path); err != nil {
			continue // the broker gets it from the others
		}
		// the group stays, because its members may read the file
		if err := files.Give(f.Path, files.Owner{UID: user.UID, GID: -1}); err != nil {
			return err
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "%s now belongs to %s: the broker keeps it in sync on all "+
			"nodes\n", f.Path, user.Name)
	}
	return nil
}

// writeConfig adds the lines about the cluster to the configuration, or makes one, and gives away
// the files that it names. forgets says that the machine was in a cluster before.
func (m *machine) writeConfig(cmd *cobra.Command, i invitation) (
	cfg *config.Config, forgets bool, err error,
) {
	lines := fmt.Sprintf("cluster_name %s\ncluster_seed %s\n", i.Name, i.Seed)
	if i.Seed == "" {
		lines = fmt.Sprintf("cluster_name %s\ncluster_bootstrap false\n", i.Name)
	}
	before, err := files.Read(m.file, files.MaxText)
	var text string
	switch {
	case errors.Is(err, fs.ErrNotExist):
		text, err = m.trial()
		before, text = []byte(text), text+lines
	case err == nil:
		// the options are for the broker, so they must come before listeners and bridges
		if forgets, err = m.check(i); err == nil {
			lines, err = m.withLocation(lines)
		}
		if forgets {
			text = lines + "\n" + string(withoutCluster(before))
		} else {
			text = lines + "\n" + string(before)
		}
	}
	if err == nil {
		err = files.Replace(m.file, []byte(text))
	}
	if err != nil {
		return nil, false, err
	}
	if cfg, err = m.t.load(m.file); err == nil { // for example, bridges need more in a cluster
		err = giveFiles(cmd, cfg)
	}
	if err != nil {
		return nil, false, errors.Join(err, files.Replace(m.file, before))
	}
	return cfg, forgets, nil
}

// withLocation adds the default folder to the lines for a configuration that uses it. The node must
// find its secret there, whichever user or service starts it.
func (m *machine) withLocation(lines string) (string, error) {
	cfg, err := m.t.load(m.file)
	if err != nil || !cfg.UsesDefaultFolder() {
		return lines, err
	}
	user, err := account.Of(cfg)
	if err == nil {
		err = datadir.Create(cfg, user)
	}
	return "persistence_location " + cfg.PersistenceLocation + "\n" + lines, files.Explain(err)
}

// check returns why the configuration cannot take an invitation, and whether it is in a cluster.
func (m *machine) check(i invitation) (member bool, err error) {
	cfg, err := m.t.load(m.file)
	switch {
	case err != nil:
		return false, err
	case cfg.Cluster.Name != "" && i.Seed != "" && !m.force:
		return true, fmt.Errorf("%s is already in the cluster %s. With --force it joins as a new "+
			"node, and its data is deleted", m.file, cfg.Cluster.Name)
	case cfg.Cluster.Name != "" && !m.force:
		return true, fmt.Errorf("%s is already in the cluster %s", m.file, cfg.Cluster.Name)
	case !cfg.Persistence:
		return false, fmt.Errorf("%s needs the line 'persistence true': cluster nodes store "+
			"sessions on disk", m.file)
	case !cfg.Cluster.Data && i.Seed == "":
		return false, errors.New("cluster_data is false, so this node cannot create a cluster")
	case cfg.Cluster.Name != "":
		return true, cluster.CheckStopped(cfg)
	}
	if _, err := os.Lstat(cfg.ClusterSecret()); err == nil {
		return false, hasSecret(cfg)
	}
	if i.Seed != "" {
		return false, cluster.CheckJoin(cfg)
	}
	return false, nil
}

// withoutCluster removes the lines that writeConfig has added to a configuration.
func withoutCluster(text []byte) []byte {
	var left []byte
	added := []string{"cluster_name", "cluster_seed", "cluster_bootstrap"}
	for line := range bytes.Lines(text) {
		switch fields := bytes.Fields(line); {
		case len(fields) == 0 && len(left) == 0: // it was between these lines and the others
		case len(fields) > 0 && slices.Contains(added, string(fields[0])):
		default:
			left = append(left, line...)
		}
	}
	return left
}

// trial returns a configuration for one of several machines that are all this one.
func (m *machine) trial() (string, error) {
	dir, err := filepath.Abs(filepath.Dir(m.file))
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Join(dir, "data"), 0o755); err != nil {
		return "", err
	}
	var ports [3]int
	for i, first := range []int{1883, config.DefaultClusterPort, 9883} {
		if ports[i], err = freePort(first); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf(`# A cluster node for a trial: it listens on localhost only.
listener %d 127.0.0.1
allow_anonymous true
admin_listener %d 127.0.0.1
admin_listener 0 %s
persistence true
persistence_location %s/
log_dest file %s
pid_file %s
cluster_listener %d 127.0.0.1
cluster_address 127.0.0.1:%[7]d
`, ports[0], ports[2], filepath.Join(dir, "admin.sock"), filepath.Join(dir, "data"),
		filepath.Join(dir, "unio.log"), filepath.Join(dir, "unio.pid"), ports[1]), nil
}

// freePort returns the first free port from one on.
func freePort(port int) (int, error) {
	for last := port + 1000; port < last; port++ {
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err == nil {
			return port, l.Close()
		}
	}
	return 0, errors.New("no port is free")
}

// run starts the broker with the configuration, and waits until it serves clients.
func (m *machine) run(cmd *cobra.Command) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	broker := exec.CommandContext(cmd.Context(), program, "-c", m.file, "-d")
	broker.Stdout, broker.Stderr = cmd.ErrOrStderr(), cmd.ErrOrStderr()
	if err := broker.Run(); err != nil {
		return fmt.Errorf("the broker did not start (%w): see its log, at log_dest in %s",
			err, m.file)
	}
	return nil
}
