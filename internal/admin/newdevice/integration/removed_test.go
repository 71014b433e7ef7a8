package integration_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestARemovedNameStaysRefusedUntilItIsAddedAgain(t *testing.T) {
	t.Parallel()
	s := start(t)
	names := []string{"joe", `a "b", c*  # device d`, "tür %u", strings.Repeat("n", 1000)}
	for _, name := range names {
		s.check(s.setUser("(console)", name))
		s.deleteUser("(console)", name)
	}
	if rules := s.rules(); rules != "" {
		t.Errorf("the rules are %.200q", rules)
	}
	s.setRules("allow connect\ndefault allow\n")
	s = s.restart()
	for _, name := range names {
		s.expectLogin(name, "secret", mqtt.NotAuthorized)
	}
	s.expectLogin("legacy", "unchecked", mqtt.Success)
	s.check(s.setUser("(console)", names[1]))
	s.expectLogin(names[1], "secret", mqtt.Success)
}

func TestARemovedNameLogsInWhenAPasswordFileHasIt(t *testing.T) {
	t.Parallel()
	file := testenv.WriteFile(t, t.TempDir()+"/passwords", "")
	s := start(t, "password_file "+file)
	s.add("joe")
	s.deleteUser("(console)", "joe")
	testenv.WriteFile(t, file, "joe:"+servertest.SecretHash+"\n")
	s.check(s.Reload(s.config.Parse(t)))
	s.expectLogin("joe", "secret", mqtt.Success)
}

func TestTheOnlyDeviceCanBeReplacedByOneWithAnotherName(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.expectLogin("kitchen", s.add("kitchen").Password, mqtt.Success)
	s.deleteUser("(console)", "kitchen")
	s.expectLogin("porch", s.add("porch").Password, mqtt.Success)
}
