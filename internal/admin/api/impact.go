package api

import (
	"time"

	"github.com/uniomq/unio/internal/access/learn"
)

// RulesImpact has the recorded requests that other rules would deny.
type RulesImpact struct {
	learn.Impact
	Recorded bool           `json:"recorded" doc:"false: nothing was learned, so nothing is known"`
	Since    time.Time      `json:"since,omitzero" doc:"when learning began"`
	Missed   int64          `json:"missed" doc:"requests that did not fit into the record, and were not checked"`
	Missing  []string       `json:"missing" nullable:"false" doc:"the cluster nodes that have not answered, and whose clients were not checked"`
	Gaps     []string       `json:"gaps" nullable:"false" doc:"sentences about what else was not checked"`
	Retained learn.Withheld `json:"retained" doc:"the retained messages that check_retain_source would withhold; this needs no record"`
}
