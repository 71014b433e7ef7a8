package api

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
)

// ExportedFile is a configuration file with what operators have made.
type ExportedFile struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

func (s *Sources) mountExport(a *admin.API) {
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodGet, "/config/export",
		"export-config", "Settings", "Export what the API has created as configuration files, "+
			"with password hashes but no other secrets"),
		func(context.Context, *struct{}) (*admin.Items[ExportedFile], error) {
			texts, err := s.Export()
			var all []ExportedFile
			for _, name := range slices.Sorted(maps.Keys(texts)) {
				all = append(all, ExportedFile{name, texts[name]})
			}
			return admin.ItemsOf(all), err
		})
}

// ConsoleProblems returns what operators have made in vain.
func (s *Sources) ConsoleProblems() (all []Finding) {
	add := func(text string) { all = append(all, Finding{Kind: "settings", Text: text, Count: 1}) }
	if s.Console.Users() != "" && !s.Console.TakesUsers() {
		add(access.ErrNoListener.Error())
	}
	if !s.Config().Persistence {
		if texts, _ := s.Export(); len(texts) > 0 { // the export itself reports an error
			add("what the console has created is lost at the next restart: export it under " +
				"Settings, and set 'persistence true'")
		}
	}
	return all
}
