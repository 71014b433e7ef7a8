package unio

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
)

// notInForce describes everything that the last reload has left pending, one sentence each.
func (s *Server) notInForce() []string {
	all := s.pendingSettings()
	for _, f := range having[withPending](s.features) {
		all = append(all, f.Pending()...)
	}
	return all
}

// pendingSettings is notInForce without the features, which report their own problems.
func (s *Server) pendingSettings() []string {
	return slices.Concat(*s.pending.Load(), s.cluster.Files.Pending(),
		s.listening.Unloaded(), s.admin.Unloaded())
}

// needingRestart returns the differences between the configuration of the start and cfg that a
// running server cannot apply. reported has those that the parts have found.
func needingRestart(first, cfg *config.Config, reported []string) []string {
	changes := slices.Clone(reported)
	if cfg.User != first.User {
		changes = append(changes, "user has changed")
	}
	if cfg.PIDFile != first.PIDFile {
		changes = append(changes, "pid_file has changed")
	}
	firstSections := first.Sections()
	for _, section := range cfg.Sections() {
		i := slices.IndexFunc(firstSections, func(s config.Section) bool {
			return s.Begins == section.Begins && s.Name == section.Name
		})
		if i < 0 {
			continue // the parts report new listeners
		}
		for _, option := range changedFixedOptions(&firstSections[i], &section) {
			isReported := slices.ContainsFunc(changes, func(change string) bool {
				return strings.Contains(change, option) && strings.Contains(change, section.Name)
			})
			if isReported {
				continue
			}
			if section.Name != "" {
				option += " of listener " + section.Name
			}
			changes = append(changes, option+" has changed")
		}
	}
	return changes
}

// appliedAnyway has the options for which the manual promises nothing before a restart, although a
// reload applies them.
var appliedAnyway = []string{
	"admin_file", "acme_cache", "acme_directory", "acme_domain", "acme_email",
}

// changedFixedOptions returns the options that a reload does not apply, and whose values differ
// between two versions of a section.
func changedFixedOptions(old, next *config.Section) (names []string) {
	for _, o := range config.Options() {
		needsRestart := o.Fixed && !slices.Contains(appliedAnyway, o.Name)
		if needsRestart && !slices.Equal(valuesOf(old, o.Name), valuesOf(next, o.Name)) {
			names = append(names, o.Name)
		}
	}
	return names
}

func valuesOf(section *config.Section, option string) (values []string) {
	for _, s := range section.Settings {
		if s.Option == option {
			values = append(values, s.Value)
		}
	}
	return values
}
