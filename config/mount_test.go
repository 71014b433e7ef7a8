package config_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
)

func TestAMountPointInsideAnotherGetsAWarning(t *testing.T) {
	t.Parallel()
	for outer, want := range map[string]int{"acme": 1, "acme/": 1, "acme/eu/": 0, "acme/us/": 0} {
		cfg, err := config.Parse("unio.conf", strings.NewReader(
			"listener 1\nmount_point "+outer+"\nlistener 2\nmount_point acme/eu/\nlistener 3\n"))
		if err != nil {
			t.Fatal(err)
		}
		if w := cfg.Warnings; len(w) != want || want > 0 && w[0].Line != 4 {
			t.Errorf("beside %s: %v", outer, w)
		}
	}
}
