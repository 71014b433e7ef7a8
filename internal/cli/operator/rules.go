package operator

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/learn"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/admin/learnapi"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/files"
)

// maxRulesText is the size in bytes of the longest text that the broker tries.
const maxRulesText = 768 << 10

// rulesTarget has the flags of "unio rules".
type rulesTarget struct {
	*target
	length, dismiss          string
	status, stop, forget     bool
	inherit, refuseAnonymous bool
}

// rulesCommand returns the command "unio rules".
func rulesCommand(t *target) *cobra.Command {
	x := &rulesTarget{target: t}
	learning := &cobra.Command{
		Use: "learn", Short: "Record what clients do",
		Long: `Learn makes the broker record the requests that it allows, on all nodes of a
cluster. It returns at once, and the recording ends by itself. An existing record is continued.`,
		Example: `  unio rules learn --for 7d
  unio rules learn --status`,
		Args: exit.NoArguments, RunE: t.asks(x.learn),
	}
	x.addPeriodFlags(learning, "7d", "the record")
	learning.Flags().StringVar(&x.dismiss, "dismiss", "",
		"remove the clients without a login that have this `NAME`, which may end with *")
	suggest := &cobra.Command{
		Use: "suggest", Short: "Print the least rules that allow what was recorded",
		Args: exit.NoArguments, RunE: t.asks(x.suggest),
	}
	suggest.Flags().BoolVar(&x.inherit, "inherit", false,
		"give the requests of an anonymous client to the user that it has logged in as since")
	suggest.Flags().BoolVar(&x.refuseAnonymous, "refuse-anonymous", false,
		"like --inherit, and refuse all clients without a username")
	try := &cobra.Command{
		Use: "try [FILE]", Short: "Try rules without enforcing them, or show what they would deny",
		Long: `Try makes the broker evaluate a rules file beside the active rules, and enforces
nothing. The FILE - is the standard input. Without a FILE, it shows what the rules on trial would
have denied so far.`,
		Example: `  unio rules try /etc/unio/new.rules --for 1d
  unio rules try  # what they would have denied so far`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return exit.Usage(exit.Invalid, errors.New("expected at most one FILE"))
			}
			return nil
		},
		RunE: t.asks(x.try),
	}
	x.addPeriodFlags(try, "1d", "the result")
	unused := &cobra.Command{
		Use: "unused", Short: "List the active lines that no recorded request needs",
		Args: exit.NoArguments, RunE: t.asks(x.unused),
	}
	preview := &cobra.Command{
		Use: "preview", Short: "Show which recorded clients and requests a reload would deny",
		Args: exit.NoArguments, RunE: t.asks(x.preview),
	}
	list := &cobra.Command{
		Use: "list", Short: "List the access rules of the broker's files and of the console",
		Long: `List shows the lines of each acl_file and rules_file, and the rules that were made
in the console, without comments. It shows the files as they are now, so a change is listed before
'unio reload' puts it in force.`,
		Args: exit.NoArguments, RunE: t.asks(x.listRules),
	}
	return group("rules", "Learn access rules from traffic, and try them",
		"Rules records what clients do, suggests rules for it, and tries rules. It applies nothing.",
		list, learning, suggest, try, unused, preview)
}

func (t *rulesTarget) addPeriodFlags(cmd *cobra.Command, byDefault, results string) {
	fs := cmd.Flags()
	fs.StringVar(&t.length, "for", "",
		"end after this `TIME`, such as 30m, 12h or 7d; "+byDefault+" by default")
	fs.BoolVar(&t.status, "status", false, "only show the state")
	fs.BoolVar(&t.stop, "stop", false, "stop now, and keep "+results)
	fs.BoolVar(&t.forget, "forget", false, "stop now, and discard "+results)
}

// control starts, stops or shows learning or a trial, and decodes the state into status. start is
// the body that starts it, or nil if the arguments do not ask for that.
func (t *rulesTarget) control(
	cmd *cobra.Command, c *client.Client, path string, start map[string]any, status any,
) error {
	length, err := period(t.length)
	switch {
	case err != nil:
		return exit.Usage(exit.Invalid, fmt.Errorf("--for: %w", err))
	case start == nil && length > 0:
		return exit.Usage(exit.Invalid, errors.New("expected --for only with a start"))
	case t.status && (t.stop || t.forget):
		return exit.Usage(exit.Invalid, errors.New("expected --status without --stop or --forget"))
	case length > 90*24*time.Hour:
		return exit.Usage(exit.Invalid, errors.New("--for: expected at most 90d"))
	case start != nil:
		if length > 0 {
			start["seconds"] = int64((length + time.Second - 1) / time.Second)
		}
		return c.Do(cmd.Context(), http.MethodPost, path, nil, start, status)
	case t.stop || t.forget:
		query := url.Values{"forget": {strconv.FormatBool(t.forget)}}
		if err := c.Do(cmd.Context(), http.MethodDelete, path, query, nil, nil); err != nil {
			return err
		}
	}
	return c.Do(cmd.Context(), http.MethodGet, path, nil, nil, status)
}

func (t *rulesTarget) mayStart() bool { return !t.status && !t.stop && !t.forget }

func (t *rulesTarget) learn(cmd *cobra.Command, c *client.Client, _ []string) error {
	if t.dismiss != "" {
		if t.length != "" || t.stop || t.forget {
			return exit.Usage(exit.Invalid,
				errors.New("expected --dismiss without --for, --stop or --forget"))
		}
		query := url.Values{"name": {t.dismiss}}
		err := c.Do(cmd.Context(), http.MethodDelete, "/rules/logins/missing", query, nil, nil)
		if err != nil {
			return err
		}
		t.status = true
	}
	var start map[string]any
	if t.mayStart() {
		start = map[string]any{}
	}
	var s learnapi.LearningStatus
	if err := t.control(cmd, c, "/rules/learning", start, &s); err != nil {
		return err
	}
	warnOfGaps(cmd, s.Missing, s.Missed, s.Gaps)
	if s.State == "running" && !s.Persistent {
		warn(cmd, "persistence is off, so a restart ends the learning and loses the record.")
	}
	out := cmd.OutOrStdout()
	if t.asJSON {
		return writeJSON(out, s)
	}
	if s.State == "off" {
		_, err := fmt.Fprintln(out, "Nothing is recorded. 'unio rules learn' starts.")
		return err
	}
	fmt.Fprintf(out, "%s Recorded: %s. 'unio rules suggest' prints rules for them.\n",
		describePeriod("Learning", s.PeriodStatus),
		&learn.Impact{Requests: s.Requests, Clients: s.Clients})
	if !t.status || s.WithoutLogin == 0 {
		return nil
	}
	tab := table{names: []string{"WITHOUT A LOGIN", "SENDS", "ADDRESS", "LAST SEEN"}}
	for _, m := range s.MissingLogins {
		sends := "a username that nobody checks"
		if m.Anonymous {
			sends = "no username"
		}
		tab.add(text(m.Name), text(sends), text(m.Address), age(m.Last))
	}
	return tab.print(cmd)
}

func describePeriod(what string, p learnapi.PeriodStatus) string {
	until := p.Until.Local().Format(time.DateTime)
	if p.State == "running" {
		return what + " runs until " + until + "."
	}
	return what + " ended at " + until + "."
}

func warn(cmd *cobra.Command, sentence string) {
	fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", sentence)
}

// warnOfGaps says what a record lacks.
func warnOfGaps(cmd *cobra.Command, missingNodes []string, missed int64, gaps []string) {
	for _, sentence := range gaps {
		warn(cmd, sentence)
	}
	if len(missingNodes) > 0 {
		warn(cmd, notResponding(missingNodes...)+", so some clients are left out.")
	}
	if missed > 0 {
		warn(cmd, fmt.Sprintf("%d requests did not fit into the record.", missed))
	}
}

func (t *rulesTarget) suggest(cmd *cobra.Command, c *client.Client, _ []string) error {
	query := url.Values{
		"inherit":          {strconv.FormatBool(t.inherit)},
		"refuse_anonymous": {strconv.FormatBool(t.refuseAnonymous)},
	}
	var s learnapi.RulesSuggestion
	if err := c.Do(cmd.Context(), http.MethodGet, "/rules/suggestion", query, nil, &s); err != nil {
		return err
	}
	warnOfGaps(cmd, s.Missing, 0, nil)
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), s)
	}
	_, err := io.WriteString(cmd.OutOrStdout(), s.Text)
	return err
}

func readRules(cmd *cobra.Command, file string) (string, error) {
	if file != "-" {
		content, err := files.Read(file, maxRulesText)
		return string(content), err
	}
	content, err := io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxRulesText+1))
	if len(content) > maxRulesText {
		return "", fmt.Errorf("expected at most %d KiB of rules", maxRulesText>>10)
	}
	return string(content), err
}

func (t *rulesTarget) try(cmd *cobra.Command, c *client.Client, args []string) error {
	var start map[string]any
	if len(args) > 0 {
		if !t.mayStart() {
			return exit.Usage(exit.Invalid,
				errors.New("expected no FILE with --status, --stop or --forget"))
		}
		rules, err := readRules(cmd, args[0])
		if err != nil {
			return err
		}
		start = map[string]any{"text": rules}
	}
	var s learnapi.TrialStatus
	if err := t.control(cmd, c, "/rules/trial", start, &s); err != nil {
		return err
	}
	warnOfGaps(cmd, s.Missing, 0, s.Gaps)
	for _, w := range s.Warnings {
		warn(cmd, w)
	}
	out := cmd.OutOrStdout()
	switch {
	case t.asJSON:
		return writeJSON(out, s)
	case s.State == "off":
		_, err := fmt.Fprintln(out, "No rules are on trial. 'unio rules try FILE' starts.")
		return err
	case start != nil:
		fmt.Fprintln(out, describePeriod("The trial", s.PeriodStatus),
			"Nothing is enforced. 'unio rules try' shows what the rules would deny.")
		return checkImpact(cmd, c, s.Text)
	}
	fmt.Fprintf(out, "%s The rules would have denied %s.\n",
		describePeriod("The trial", s.PeriodStatus), &s.Impact)
	if s.Unlisted > 0 {
		warn(cmd, fmt.Sprintf("%d further denials did not fit into the list.", s.Unlisted))
	}
	return printDenials(cmd, s.Denials)
}

// checkImpact prints what rules would deny.
func checkImpact(cmd *cobra.Command, c *client.Client, rules string) error {
	var impact api.RulesImpact
	body := map[string]string{"text": rules}
	err := c.Do(cmd.Context(), http.MethodPost, "/rules/impact", nil, body, &impact)
	if err != nil {
		return err
	}
	warnOfGaps(cmd, nil, impact.Missed, impact.Gaps)
	return printImpact(cmd, &impact)
}

func (t *rulesTarget) preview(cmd *cobra.Command, c *client.Client, _ []string) error {
	var diff struct{ Impact *api.RulesImpact }
	if err := c.Do(cmd.Context(), http.MethodGet, "/config/diff", nil, nil, &diff); err != nil {
		return err
	}
	if diff.Impact == nil {
		return errors.New("there is no preview: it needs a record ('unio rules learn'), rules " +
			"files without mistakes, and the scope access:read")
	}
	warnOfGaps(cmd, diff.Impact.Missing, diff.Impact.Missed, diff.Impact.Gaps)
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), diff.Impact)
	}
	fmt.Fprintln(cmd.OutOrStdout(), "The files are not in force until 'unio reload'.")
	return printImpact(cmd, diff.Impact)
}

// printImpact prints the denied requests, if there is a record, and the withheld messages.
func printImpact(cmd *cobra.Command, impact *api.RulesImpact) error {
	if impact.Recorded {
		fmt.Fprintf(cmd.OutOrStdout(), "They deny %s seen since %s.\n", &impact.Impact,
			impact.Since.Local().Format(time.DateTime))
	}
	if err := printDenials(cmd, impact.Denials); err != nil {
		return err
	}
	withheld := &impact.Retained
	if withheld.Count == 0 {
		return nil
	}
	fmt.Fprintf(cmd.OutOrStdout(), "They withhold %s from subscribers. %s\n", withheld,
		withheld.Advice)
	tab := table{names: []string{"RETAINED", "CLIENT", "USER", "RULE"}}
	for _, m := range withheld.Examples {
		tab.add(text(m.Topic), text(inTenant(m.Client, m.Tenant)), text(m.User), text(m.Rule))
	}
	return tab.print(cmd)
}

func inTenant(id, tenant string) string {
	if tenant == "" {
		return id
	}
	return id + " in " + tenant
}

func printDenials(cmd *cobra.Command, denials []learn.Denial) error {
	if len(denials) == 0 {
		return nil
	}
	tab := table{names: []string{"CLIENT", "USER", "ACTION", "TOPIC", "TIMES", "LAST", "RULE"}}
	for _, d := range denials {
		name := inTenant(d.Client, d.Tenant)
		tab.add(text(name), text(d.User), text(d.Action), text(d.Topic), number(count(d.Count)),
			age(d.Last), text(d.Rule))
	}
	return tab.print(cmd)
}

func (t *rulesTarget) unused(cmd *cobra.Command, c *client.Client, _ []string) error {
	var found learnapi.UnusedRules
	if err := c.Do(cmd.Context(), http.MethodGet, "/rules/unused", nil, nil, &found); err != nil {
		return err
	}
	warnOfGaps(cmd, found.Missing, found.Missed, found.Gaps)
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), found.Items...)
	}
	tab := table{names: []string{"FILE", "LINE", "RULE"}}
	for _, r := range found.Items {
		tab.add(text(r.File), number(strconv.Itoa(r.Line)), text(r.Text))
	}
	return tab.print(cmd)
}

// ruleLine is a line of a file with rules.
type ruleLine struct {
	File string `json:"file"`
	Line int    `json:"line"`
	Text string `json:"text"`
}

func (t *rulesTarget) listRules(cmd *cobra.Command, c *client.Client, _ []string) error {
	ruleFiles, err := readPages[api.RulesFile](cmd, c, "/rules", url.Values{})
	if err != nil {
		return err
	}
	var made api.ConsoleRules
	if err := c.Do(cmd.Context(), http.MethodGet, "/rules/console", nil, nil, &made); err != nil {
		return err
	}
	ruleFiles = append(ruleFiles, api.RulesFile{File: access.ConsoleFile, Text: made.Text})
	var all []ruleLine
	for _, f := range ruleFiles {
		if len(f.Text) >= api.MaxListedRules {
			warn(cmd, "only the first MiB of "+printable(f.File)+" is listed.")
		}
		for i, line := range strings.Split(f.Text, "\n") {
			line = strings.TrimSpace(line)
			if line != "" && !strings.HasPrefix(line, "#") {
				all = append(all, ruleLine{File: f.File, Line: i + 1, Text: line})
			}
		}
	}
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), all...)
	}
	tab := table{names: []string{"FILE", "LINE", "RULE"}}
	for _, r := range all {
		tab.add(text(r.File), number(strconv.Itoa(r.Line)), text(r.Text))
	}
	return tab.print(cmd)
}
