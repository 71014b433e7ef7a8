package flow

import (
	"errors"
	"testing"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/files"
)

// earlierCluster has a node that does not know modes.
type earlierCluster struct{ Cluster }

func (earlierCluster) Level() int { return clusterlevel.StatefulFlows - 1 }

func TestModesNeedAllNodesToKnowThem(t *testing.T) {
	t.Parallel()
	env := &environment{clustered: true, o: Options{Cluster: earlierCluster{}}}
	s := &executor{environment: env}
	err := (&editor{environment: env}).SetFlow("f",
		Definition{ModeKeys: flowfile.ModeKeys{Changes: true}})
	if !errors.Is(err, files.ErrOlder) {
		t.Errorf("a flow from the API: %v", err)
	}
	run := &stageRun{stage: &stage{r: &runner{f: &running{s: s}}}}
	if err := run.begin(); !errors.Is(err, files.ErrOlder) {
		t.Errorf("the stage of a flow from a file: %v", err)
	}
}
