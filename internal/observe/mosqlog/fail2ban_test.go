//go:build e2e

package mosqlog

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestFail2banFindsEachRefusedLoginAndNobodyElse(t *testing.T) {
	t.Parallel()
	program := testenv.Program(t, "fail2ban-regex", "fail2ban")
	filter, err := filepath.Abs("../../../packaging/fail2ban.conf")
	if err != nil {
		t.Fatal(err)
	}
	for _, format := range []config.Log{
		{Timestamp: true},
		{Timestamp: true, TimestampFormat: "%Y-%m-%dT%H:%M:%S"},
		{Timestamp: true, JSON: true},
	} {
		log := testenv.WriteFile(t, filepath.Join(t.TempDir(), "log"), logOfImpostors(format))
		out, err := exec.CommandContext(t.Context(), program, "-o", "ip", log, filter).Output()
		if err != nil || !slices.Equal(strings.Fields(string(out)), bannedAddresses) {
			t.Errorf("%+v: got %q, %v", format, out, err)
		}
	}
}
