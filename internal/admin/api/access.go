package api

import (
	"context"
	"net/http"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/lib/files"
)

// RulesFile is a file with access rules.
type RulesFile struct {
	File   string `json:"file"`
	Option string `json:"option" enum:"acl_file,rules_file"`
	Text   string `json:"text"`
}

// Certificate is a certificate, an authority or a list of revoked certificates of a listener.
type Certificate struct {
	Listener  string    `json:"listener"`
	Use       string    `json:"use" enum:"server,authority,revocations"`
	File      string    `json:"file,omitempty"`
	Subject   string    `json:"subject"`
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

// MaxListedRules is how many bytes of a file with rules the API shows.
const MaxListedRules = 1 << 20

// mountAccess adds what decides about clients, apart from dynamic security.
func (s *Sources) mountAccess(a *admin.API) {
	const tag = "Settings"
	admin.Add(a, accounts.ReadAccess, admin.Describe(http.MethodGet, "/rules", "list-rules", tag,
		"List the ACL and rules files"),
		func(context.Context, *struct{}) (*admin.Items[RulesFile], error) {
			var all []RulesFile
			for _, option := range []string{"acl_file", "rules_file"} {
				for _, file := range s.files(option) {
					text, err := s.readRules(file)
					if err != nil {
						return nil, err
					}
					all = append(all, RulesFile{file, option, text})
				}
			}
			return admin.ItemsOf(all), nil
		})
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/certificates",
		"list-certificates", tag, "List the certificates of all listeners, with their expiry "+
			"dates"),
		pernode.ListOfOne(s.Nodes, "certificates", func() (all []Certificate) {
			for _, c := range s.Certificates() {
				all = append(all, Certificate{
					c.Listener, string(c.Use), c.File, c.Subject, c.NotBefore.UTC(),
					c.NotAfter.UTC(),
				})
			}
			return all
		}))
}

// files returns the files that an option names for the listeners, each once.
func (s *Sources) files(option string) (all []string) {
	seen := map[string]bool{"": true}
	for _, l := range s.Config().Listeners {
		file := map[string]string{
			"password_file": l.PasswordFile, "acl_file": l.ACLFile, "rules_file": l.RulesFile,
		}[option]
		if !seen[file] {
			seen[file] = true
			all = append(all, file)
		}
	}
	return all
}

func (s *Sources) readRules(file string) (string, error) {
	text, shared := s.Files.Read(file)
	var err error
	if !shared {
		text, err = files.Read(file, files.MaxUsers)
	}
	return string(text[:min(len(text), MaxListedRules)]), err
}
