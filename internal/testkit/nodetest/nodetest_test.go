package nodetest_test

import (
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestTheLinesSetOptionsOfTheFirstListener(t *testing.T) {
	t.Parallel()
	c := nodetest.OnPort(t, "max_qos 1", "listener 0 DIR/second")
	cfg := c.Parse(t)
	if len(cfg.Listeners) != 2 {
		t.Fatalf("the listeners are %+v", cfg.Listeners)
	}
	if first := cfg.Listeners[0]; int(first.Port) != c.Port || first.MaxQoS != 1 {
		t.Errorf("the first listener is %+v", first)
	}
	if got, want := cfg.Listeners[1].Path, c.Dir+"/second"; got != want {
		t.Errorf("the second listener is at %s, want %s", got, want)
	}
	if cfg.Persistence || cfg.Cluster.Name != "" {
		t.Errorf("the node has a store or a cluster:\n%s", c.Content())
	}
}

func TestMembersJoinTheFirstOneAndShareTheSecret(t *testing.T) {
	t.Parallel()
	cluster := nodetest.NewCluster(t)
	if err := cluster.CreateSecret(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	a, b := nodetest.OnSocket(t), nodetest.OnSocket(t)
	cluster.Add(t, a)
	cluster.Add(t, b)
	first, second := a.Parse(t).Cluster, b.Parse(t).Cluster
	if len(first.Seeds) > 0 || !slices.Equal(second.Seeds, []string{a.Member.Address()}) {
		t.Errorf("the seeds are %q and %q", first.Seeds, second.Seeds)
	}
	if first.Name != second.Name || first.Port == second.Port {
		t.Errorf("the members are %+v and %+v", first, second)
	}
	secret := testenv.ReadFile(t, first.SecretFile)
	if second.SecretFile != first.SecretFile || len(secret) < 32 {
		t.Errorf("the secret %q is in %s and %s", secret, first.SecretFile, second.SecretFile)
	}
}
