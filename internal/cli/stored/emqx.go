package stored

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/convert"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/migrate/emqx"
	"github.com/uniomq/unio/internal/migrate/installation"
)

// emqxFlags are the flags of unio migrate that only --from emqx has. They stand for settings in
// EMQX's configuration, which is not read.
type emqxFlags struct{ hash, noMatch string }

// addTo adds the flags to a command.
func (e *emqxFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&e.hash, "hash", "",
		"with emqx: the `ALGORITHM` of the users' hashes, such as 'sha256 suffix'")
	cmd.Flags().StringVar(&e.noMatch, "no-match", "",
		"with emqx: the `RESULT` if no rule matches, allow or deny (the default)")
}

// isFromEMQX reports whether --from names EMQX. A configuration file can have the same name, but
// is never followed by arguments.
func (m *migration) isFromEMQX(args []string) bool {
	info, err := os.Stat(m.configFile)
	isFile := err == nil && !info.IsDir()
	return m.configFile == "emqx" && (!isFile || len(args) > 0)
}

// emqxConversion is one run of unio migrate --from emqx.
type emqxConversion struct {
	emqxFlags
	scheme *auth.Scheme // It is nil without --hash.
	report emqx.Report

	users []emqx.User
	acl   *emqx.ACL // It is nil until an acl.conf has been read.
	flows *convert.File
}

// convertEMQX is unio migrate --from emqx.
func (m *migration) convertEMQX(cmd *cobra.Command, paths []string) error {
	c := &emqxConversion{emqxFlags: m.emqx, flows: convert.NewFile()}
	if m.source != "" || m.folder != "" || len(m.filters) > 0 || m.caFile != "" {
		return exit.Usage(exit.Invalid,
			errors.New("--from emqx takes no --db, --store, --topic or --cafile"))
	}
	if err := c.checkArguments(paths); err != nil {
		return exit.Usage(exit.Invalid, err)
	}
	to, err := m.places()
	if err != nil {
		return err
	}
	for _, path := range paths {
		if err := c.read(path); err != nil {
			return exit.With(exit.Invalid, err)
		}
	}
	plan, err := c.plan(to)
	if err != nil {
		return exit.With(exit.Invalid, err)
	}
	if m.replace {
		for _, path := range plan.InTheWay() {
			plan.SetAside(path)
		}
	}
	out := cmd.OutOrStdout()
	if m.dryRun {
		c.describe(out, plan, "Nothing was written.")
	}
	if err := plan.CheckFree(); err != nil {
		return exit.Failed(fmt.Errorf("nothing was written: %w", err))
	}
	if !m.dryRun {
		if err := writeConverted(plan); err != nil {
			return exit.Failed(fmt.Errorf("nothing was written: %w", files.Explain(err)))
		}
		c.describe(out, plan, "The files are written. Add your listeners, and start Unio: "+
			"unio -c "+terminal.Quote(to.ConfigFile()))
	}
	if n := len(c.report.Left.Texts()); n > 0 {
		return exit.Failed(fmt.Errorf("%d left: see the list Not converted", n))
	}
	return nil
}

func (c *emqxConversion) checkArguments(paths []string) (err error) {
	if len(paths) == 0 {
		return errors.New("--from emqx needs files: users in CSV or JSON, acl.conf, rules in JSON")
	}
	if !slices.Contains([]string{"", "allow", "deny"}, c.noMatch) {
		return fmt.Errorf("--no-match: expected allow or deny, not %q", c.noMatch)
	}
	c.scheme, err = auth.ParseScheme(c.hash)
	if err != nil {
		return fmt.Errorf("--hash: %w", err)
	}
	if c.scheme.IsGoAuth() {
		return fmt.Errorf("--hash: expected an algorithm of EMQX, not %q", c.hash)
	}
	return nil
}

// read reads one file. Like EMQX, it tells the formats of users apart by the file's name.
func (c *emqxConversion) read(path string) error {
	text, err := files.Read(path, files.MaxUsers)
	if err != nil {
		return err
	}
	var users []emqx.User
	switch extension := strings.ToLower(filepath.Ext(path)); {
	case extension == ".csv":
		users, err = emqx.ReadCSV(path, text, &c.report)
	case extension == ".json" && emqx.IsJSONList(text):
		users, err = emqx.ReadJSON(path, text, &c.report)
	case extension == ".json":
		err = c.readRules(path, text)
	case c.acl != nil:
		err = fmt.Errorf("%s: expected only one acl.conf; the other files end in .csv or .json",
			path)
	default:
		c.acl, err = emqx.ReadACL(path, text, &c.report)
	}
	c.users = append(c.users, users...)
	return err
}

// readRules reads rules of EMQX's rule engine.
func (c *emqxConversion) readRules(path string, text []byte) error {
	if !bytes.Contains(text, []byte(`"sql"`)) {
		return fmt.Errorf("%s: expected a list of users with their hashes, or the response of "+
			"/api/v5/rules with at least one rule, in UTF-8", path)
	}
	if err := c.flows.Read(text); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, left := range c.flows.Left {
		c.report.Left.Add(emqx.Place{File: path}, "%v", left)
	}
	c.flows.Left = nil
	return nil
}

// emqxConfig is the new configuration, for the paths of the data, the passwords and the rules.
const emqxConfig = `persistence true
persistence_location %s

allow_anonymous false
password_file %s
rules_file %s
%s
# Only this host can connect, until the listeners that EMQX had take the place of this one.
listener 1883 127.0.0.1
`

// plan converts what was read, and returns the files to write.
func (c *emqxConversion) plan(to installation.Places) (*installation.Plan, error) {
	passwords := installation.File{
		Path: filepath.Join(to.Config, "passwords"), Access: installation.Changed,
	}
	rules := installation.File{
		Path: filepath.Join(to.Config, "rules"), Access: installation.Private,
	}
	superusers, err := c.convertUsers(&passwords)
	if err != nil {
		return nil, err
	}
	if err := c.convertACL(&rules, superusers); err != nil {
		return nil, err
	}
	converted := []installation.File{passwords, rules}
	options := ""
	if len(c.flows.Flows) > 0 {
		flows := installation.File{
			Path: filepath.Join(to.Config, "flows.toml"), Access: installation.Private,
		}
		options, err = c.convertRules(&flows)
		if err != nil {
			return nil, err
		}
		converted = append(converted, flows)
	}
	if to.User != "" {
		options += "user " + to.User + "\n"
	}
	text := fmt.Appendf(nil, emqxConfig, to.Data+string(filepath.Separator), passwords.Path,
		rules.Path, options)
	main := installation.File{Path: to.ConfigFile(), From: "EMQX's setup", Text: text}
	return &installation.Plan{To: to, Files: append([]installation.File{main}, converted...)}, nil
}

// convertUsers fills the password file, and returns the superusers in it.
func (c *emqxConversion) convertUsers(file *installation.File) (superusers []string, _ error) {
	count := 0
	for _, u := range emqx.Distinct(c.users, &c.report) {
		if u.Hash != "" && c.scheme == nil && !strings.HasPrefix(u.Hash, "$2") {
			return nil, fmt.Errorf("%s: the hash does not name its algorithm; give EMQX's "+
				"password_hash_algorithm, such as --hash 'sha256 suffix'", u.Place)
		}
		hash, err := c.hashOf(u)
		if err != nil {
			c.report.LeaveOut(u, err.Error())
			continue
		}
		file.Text = fmt.Appendf(file.Text, "%s:%s\n", u.Name, hash)
		count++
		if u.IsSuperuser {
			superusers = append(superusers, u.Name)
		}
	}
	file.From = fmt.Sprintf("users: %d, superusers among them: %d", count, len(superusers))
	if count == 0 {
		c.report.Left.Add(emqx.Place{}, "there are no users, so nobody can log in until you add "+
			"users or a backend")
	}
	return superusers, nil
}

func (c *emqxConversion) hashOf(u emqx.User) (*auth.Hash, error) {
	if err := auth.CheckName(u.Name); err != nil {
		return nil, err
	}
	if u.Password != "" {
		return auth.NewHash(auth.PBKDF2, 0, []byte(u.Password))
	}
	return c.scheme.Convert(auth.Stored{Hash: u.Hash, Salt: u.Salt})
}

// convertACL fills the rules file.
func (c *emqxConversion) convertACL(file *installation.File, superusers []string) error {
	findings, reason := &c.report.Differences, "no rule of acl.conf matches everything"
	if c.acl == nil {
		c.acl = &emqx.ACL{}
		findings, reason = &c.report.Left, "there is no acl.conf"
	}
	if !c.acl.DecidesEverything() && c.noMatch == "" {
		findings.Add(emqx.Place{}, "%s, so what no rule allows is denied; if EMQX has "+
			"authorization.no_match = allow, as version 5 does by default, add --no-match allow",
			reason)
	}
	file.Text = c.acl.RulesFile(superusers, c.noMatch == "allow", &c.report)
	if _, err := acl.ParseRules(file.Path, file.Text); err != nil {
		return fmt.Errorf("the converted rules cannot be used: %w", err)
	}
	return nil
}

// convertRules fills the flow file, and returns its line for the configuration. That line is a
// comment if the file would keep the broker from starting.
func (c *emqxConversion) convertRules(file *installation.File) (option string, _ error) {
	var text bytes.Buffer
	encoder := toml.NewEncoder(&text)
	encoder.Indent = ""
	if err := encoder.Encode(c.flows); err != nil {
		return "", err
	}
	file.Text, file.From = text.Bytes(), fmt.Sprintf("flows: %d", len(c.flows.Flows))
	option = "flow_file " + file.Path + "\n"
	parsed, err := flowfile.Parse(file.Path, file.Text, flow.Kinds)
	if err != nil {
		c.report.Left.Add(emqx.Place{}, "no flow runs until you correct this and remove the # "+
			"before flow_file in the configuration: %v", err)
		return "#" + option, nil
	}
	defer parsed.Close()
	for _, warning := range parsed.Warnings {
		c.report.Left.Add(emqx.Place{}, "%v", warning)
	}
	return option, nil
}

// writeConverted creates the files of a plan for the user that its broker will run as.
func writeConverted(plan *installation.Plan) error {
	main := plan.Files[0]
	cfg, err := config.Parse(main.Path, bytes.NewReader(main.Text))
	if err != nil {
		return err
	}
	owner, err := ownerFor(cfg)
	if err != nil {
		return err
	}
	_, err = plan.Write(owner)
	return err
}

// describe lists the files, and what the operator must know about them.
func (c *emqxConversion) describe(out io.Writer, plan *installation.Plan, outcome string) {
	var paths []string
	for i, file := range plan.Files {
		if i > 0 && file.From != "" {
			file.Path += " (" + file.From + ")"
		}
		paths = append(paths, file.Path)
	}
	list := func(heading string, items []string) {
		if len(items) > 0 {
			fmt.Fprintf(out, "%s:\n- %s\n\n", heading, strings.Join(items, "\n- "))
		}
	}
	list("New files", append(paths, plan.Notes...))
	list("To check", c.report.Differences.Texts())
	list("Not converted", c.report.Left.Texts())
	fmt.Fprintln(out, outcome)
}
