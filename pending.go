package unio

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
)

// notInForce describes everything that the last reload has left pending, one sentence each.
func (s *Server) notInForce() []string {
	return append(s.pendingSettings(), s.features.pending()...)
}

// pendingSettings is notInForce without the features, which report their own problems.
func (s *Server) pendingSettings() []string {
	return slices.Concat(*s.pending.Load(), s.cluster.Pending(),
		s.listening.Unloaded(), s.admin.Unloaded(), s.access.HiddenFiles())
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
	firstSections, fixed := make(map[[2]string]config.Section), fixedOptions()
	for _, section := range slices.Backward(first.Sections()) {
		firstSections[[2]string{section.Begins, section.Name}] = section
	}
	for _, section := range cfg.Sections() {
		old, existed := firstSections[[2]string{section.Begins, section.Name}]
		if !existed {
			continue // the parts report new listeners
		}
		for _, option := range changedOptions(fixed, &old, &section) {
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

// fixedOptions returns the names of the options that a reload does not apply.
func fixedOptions() (names []string) {
	for _, o := range config.Options() {
		if o.Fixed && !slices.Contains(appliedAnyway, o.Name) {
			names = append(names, o.Name)
		}
	}
	return names
}

// changedOptions returns those of some options whose values differ between two versions of a
// section.
func changedOptions(options []string, old, next *config.Section) (names []string) {
	for _, name := range options {
		if !slices.Equal(valuesOf(old, name), valuesOf(next, name)) {
			names = append(names, name)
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
