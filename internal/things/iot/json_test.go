package iot

import (
	"encoding/json"
	"testing"
)

func TestAValueOfTheWrongTypeIsNamedByItsPath(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"targets":5}`:                "JSON targets: a number does not fit here",
		`{"targets":["a",5]}`:          "JSON targets.1: a number does not fit here",
		`{"details":{"fw.version":5}}`: "JSON details.fw.version: a number does not fit here",
		`5`:                            "JSON: a number does not fit here",
	} {
		var request struct {
			Targets []string          `json:"targets"`
			Details map[string]string `json:"details"`
		}
		if got := DescribeJSONError(json.Unmarshal([]byte(text), &request)); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
