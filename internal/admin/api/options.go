package api

import (
	"context"
	"net/http"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
)

// ConfigOption is a value of the configuration in force.
type ConfigOption struct {
	Section string `json:"section" enum:"broker,listener,admin_listener,bridge"`
	Of      string `json:"of,omitempty" doc:"the name of the listener or the bridge"`
	Name    string `json:"name"`
	Value   string `json:"value" doc:"as in unio.conf; secrets are not shown"`
	Origin  string `json:"origin" enum:"default,file,command_line,environment" doc:"where the value comes from"`
	File    string `json:"file,omitempty"`
	Line    int    `json:"line,omitempty"`
	Default string `json:"default,omitempty"`
	Restart bool   `json:"restart,omitempty" doc:"a change needs a restart of the broker"`
	Summary string `json:"summary" doc:"what the option does"`
	Anchor  string `json:"anchor" doc:"the place in docs/unio.conf.md"`
}

// mountOptions adds the configuration as data.
func (s *Sources) mountOptions(a *admin.API) {
	admin.Add(a, accounts.ReadConfig, admin.Describe(http.MethodGet, "/config/options",
		"list-options", "Settings", "List the active configuration values with their sources. An "+
			"option with several values has several items"),
		func(context.Context, *struct{}) (*admin.Items[ConfigOption], error) {
			var all []ConfigOption
			for _, section := range s.Config().Sections() {
				for _, setting := range section.Settings {
					all = append(all, optionOf(&section, &setting))
				}
			}
			return admin.ItemsOf(all), nil
		})
}

// sections has the names of sections by the option that begins them.
var sections = map[string]string{
	"": "broker", "listener": "listener", "admin_listener": "admin_listener",
	"connection": "bridge",
}

func optionOf(section *config.Section, s *config.Setting) ConfigOption {
	out := ConfigOption{
		Section: sections[section.Begins], Of: section.Name, Name: s.Option, Value: s.Value,
	}
	switch s.Origin {
	case config.Origin{}:
		out.Origin = "default"
	case config.CommandLine:
		out.Origin = "command_line"
	case config.Environment:
		out.Origin = "environment"
	default:
		out.Origin, out.File, out.Line = "file", s.Origin.File, s.Origin.Line
	}
	if o := config.Find(s.Option); o != nil {
		out.Default, out.Restart, out.Summary, out.Anchor = o.Default, o.Fixed, o.Doc, o.Anchor()
	}
	return out
}
