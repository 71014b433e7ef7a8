package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
)

// settings has the operations about the configuration and the access rules.
type settings struct {
	*Sources
	checking chan struct{} // holds a value while a configuration that was sent is checked
}

// configMistake is a mistake in a configuration.
type configMistake struct {
	File   string `json:"file,omitempty"`
	Line   int    `json:"line,omitempty"`
	Option string `json:"option,omitempty"`
	Text   string `json:"text"`
}

// configCheck is what is wrong with a configuration.
type configCheck struct {
	Body struct {
		OK       bool            `json:"ok"`
		Mistakes []configMistake `json:"mistakes"`
		Warnings []string        `json:"warnings" doc:"after a reload, the changes that are not in force yet"`
		Removes  []Removal       `json:"removes,omitempty" doc:"after a reload, the messages that it has removed"`
	}
}

// text is a configuration in the syntax of mosquitto.conf.
type configText struct {
	Body struct {
		Text string `json:"text" maxLength:"1000000"`
	}
}

func (s settings) mount(a *admin.API) {
	const tag = "Settings"
	admin.Add(a, accounts.ReadConfig, admin.Describe(http.MethodGet, "/config", "get-config", tag,
		"Get the active configuration, each line with its source. Secrets are not shown"),
		func(context.Context, *struct{}) (*configText, error) {
			out := &configText{}
			out.Body.Text = written(s.Config())
			return out, nil
		})
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodPost, "/config/validate",
		"validate-config", tag, "Check a configuration without applying it"), s.validate)
	admin.Add(a, accounts.ReadConfig, admin.Describe(http.MethodGet, "/config/diff", "diff-config",
		tag, "Preview a reload"), s.diff)
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodPost, "/config/reload",
		"reload-config", tag, "Reload the configuration and its files"), s.reload)
	admin.Add(a, accounts.ReadAccess, admin.Describe(http.MethodGet, "/dynamic-security/{kind}",
		"list-dynamic-security", tag, "List the clients, groups or roles of dynamic "+
			"security"), s.list)
	admin.Add(a, accounts.WriteAccess, admin.Describe(http.MethodPost, "/dynamic-security",
		"change-dynamic-security", tag,
		"Run dynamic security commands, as on the topic $CONTROL/dynamic-security/v1"), s.command)
}

func written(cfg *config.Config) string {
	var b strings.Builder
	_, _ = cfg.WriteTo(&b) // a Builder has no errors
	return b.String()
}

func mistakesOf(err error) []configMistake {
	all := []configMistake{}
	var mistakes config.Errors
	if !errors.As(err, &mistakes) {
		if err != nil {
			all = append(all, configMistake{Text: err.Error()})
		}
		return all
	}
	for _, m := range mistakes {
		all = append(all, configMistake{m.File, m.Line, m.Option, m.Msg})
	}
	return all
}

// configDiff is what differs between two configurations, line by line.
type configDiff struct {
	Body struct {
		Removed []string     `json:"removed"`
		Added   []string     `json:"added"`
		Removes []Removal    `json:"removes,omitempty" doc:"the messages that the reload would remove"`
		Impact  *RulesImpact `json:"impact,omitempty" doc:"the learned requests that the new files would deny; absent without a record, or without the scope access:read"`
	}
}

// A Removal says how many messages a change takes from a stream, a queue, a flow or a bridge.
type Removal struct {
	Kind    string `json:"kind" doc:"stream, queue, flow, bridge or delayed"`
	Name    string `json:"name"`
	Retired int64  `json:"retired" doc:"these are kept for a day, and come back with the definition"`
	Deleted int64  `json:"deleted" doc:"these are gone at once; for a large stream it is an estimate"`

	Unusable int64 `json:"unusable,omitempty" doc:"these become dead letters, because the changed flow has no result for them; for a long queue it is an estimate"`
}

// ErrFixed is the error of Sources.Read and Sources.Reload if the program that runs the broker does
// not read its configuration again.
var ErrFixed = errors.New("the program that embeds this broker does not support reloads")

func fixed() error {
	return admin.NewProblem(http.StatusConflict, "no_reload", ErrFixed.Error())
}

func (s settings) diff(ctx context.Context, _ *struct{}) (*configDiff, error) {
	next, err := s.Read()
	if errors.Is(err, ErrFixed) {
		return nil, fixed()
	}
	if err != nil {
		return nil, admin.NewProblem(http.StatusConflict, "mistakes", err.Error())
	}
	old, fresh := linesOf(s.Config()), linesOf(next)
	out := &configDiff{}
	out.Body.Removed, out.Body.Added = without(old, fresh), without(fresh, old)
	if s.RemovalsOfReload != nil {
		out.Body.Removes, err = s.RemovalsOfReload(ctx, next)
	}
	if err == nil && s.ImpactOfReload != nil {
		out.Body.Impact, err = s.ImpactOfReload(ctx, next)
	}
	return out, err
}

// configLine is a line as Config.WriteTo has it. Its key lacks the origin: a line that has only
// moved is no change.
type configLine struct {
	key  [4]string
	text string
}

func linesOf(cfg *config.Config) (all []configLine) {
	for _, section := range cfg.Sections() {
		for _, s := range section.Settings {
			all = append(all, configLine{
				[4]string{section.Begins, section.Name, s.Option, s.Value},
				fmt.Sprintf("%-40s # %s", s.Option+" "+s.Value, s.Origin),
			})
		}
	}
	return all
}

// without returns the lines that others does not have.
func without(lines, others []configLine) []string {
	known := map[[4]string]bool{}
	for _, l := range others {
		known[l.key] = true
	}
	left := []string{}
	for _, l := range lines {
		if !known[l.key] {
			left = append(left, l.text)
		}
	}
	return left
}

// removals returns the messages that a reload would remove. The reload itself reports all errors.
func (s settings) removals(ctx context.Context) []Removal {
	next, err := s.Read()
	if err != nil || s.RemovalsOfReload == nil {
		return nil
	}
	all, _ := s.RemovalsOfReload(ctx, next)
	return all
}

func (s settings) reload(ctx context.Context, _ *struct{}) (*configCheck, error) {
	removals := s.removals(ctx)
	err := s.Reload()
	if errors.Is(err, ErrFixed) {
		return nil, fixed()
	}
	out := &configCheck{}
	out.Body.OK, out.Body.Mistakes, out.Body.Warnings = err == nil, mistakesOf(err), []string{}
	if err == nil {
		out.Body.Warnings = append(out.Body.Warnings, s.Pending()...)
		out.Body.Removes = removals
	} else {
		admin.NoteRefusal(ctx)
	}
	return out, nil
}

// dynamicTopic is the topic of requests to dynamic security.
const dynamicTopic = "$CONTROL/dynamic-security/v1"

// securityCommands are requests to dynamic security, in Mosquitto's format.
type securityCommands struct {
	Body struct {
		Commands []map[string]any `json:"commands" minItems:"1" maxItems:"100"`
	}
}

// SecurityResponse is the answer to one command for dynamic security, in Mosquitto's format.
type SecurityResponse struct {
	Command         string `json:"command"`
	Error           string `json:"error,omitempty" doc:"why the command was not executed"`
	Data            any    `json:"data,omitempty" doc:"depends on the command"`
	CorrelationData string `json:"correlationData,omitempty" doc:"as in the command"`
}

// securityAnswer has the answers in the order of the commands.
type securityAnswer struct {
	Body struct {
		Responses []SecurityResponse `json:"responses"`
		Ended     *removal.Ended     `json:"ended,omitempty" doc:"what has ended with the clients of deleteClient"`
	}
}

func (s settings) command(ctx context.Context, in *securityCommands) (*securityAnswer, error) {
	var deleted removal.Users
	for _, c := range in.Body.Commands {
		name, _ := c["command"].(string)
		admin.Note(ctx, slog.String("command", name))
		for _, of := range []string{"username", "groupname", "rolename"} {
			if target, ok := c[of].(string); ok {
				admin.Note(ctx, slog.String(of, target))
			}
		}
		if user, ok := c["username"].(string); ok && strings.EqualFold(name, "deleteClient") {
			deleted.Names = append(deleted.Names, user)
		}
	}
	if len(deleted.Names) == 0 {
		return s.ask(ctx, in.Body)
	}
	var answer *securityAnswer
	ended, err := s.Remover.Remove(ctx, deleted, func() (err error) {
		answer, err = s.ask(ctx, in.Body)
		return err
	})
	if err == nil {
		answer.Body.Ended = &ended
	}
	return answer, err
}

// ask sends a request to dynamic security, as a client that may do everything.
func (s settings) ask(ctx context.Context, request any) (*securityAnswer, error) {
	payload, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	caller := admin.CallerOf(ctx)
	operator := &broker.Client{
		ID: "admin", Username: caller.Name, HasUsername: true, LoggedIn: true, Trusted: true,
	}
	response, ok := s.Control(operator, dynamicTopic, payload)
	if !ok {
		return nil, admin.NewProblem(http.StatusConflict, "no_dynamic_security",
			"dynamic security is disabled: the configuration has no line for its plugin")
	}
	out := &securityAnswer{}
	return out, json.Unmarshal(response, &out.Body)
}

type kind struct {
	Kind   string `path:"kind" enum:"clients,groups,roles"`
	Limit  int    `query:"limit" minimum:"1" maximum:"10000" doc:"the number of items; without it, all"`
	Offset int    `query:"offset" minimum:"0" doc:"how many items come before the page"`
}

func (s settings) list(ctx context.Context, in *kind) (*securityAnswer, error) {
	command := map[string]string{
		"clients": "listClients", "groups": "listGroups", "roles": "listRoles",
	}[in.Kind]
	return s.ask(ctx, map[string]any{
		"commands": []any{map[string]any{
			"command": command, "verbose": true, "count": cmp.Or(in.Limit, -1), "offset": in.Offset,
		}},
	})
}
