package flow

import (
	"context"
	"slices"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// LetterCause is a group of dead letters that have failed alike.
type LetterCause struct {
	Action  string `json:"action"`
	Example string `json:"example" doc:"the error of the oldest one"`
	Count   int    `json:"count"`
}

// valuesInErrors matches what differs between messages: quoted texts, and numbers. Those after
// these words are codes.
var valuesInErrors = lazyregexp.New(
	`((?:responded|SQLSTATE|Error) \w+|"error":")|"[^"]*"|'[^']*'|\d+`)

// LetterCauses groups the oldest 1,000 dead letters of a flow, or those that it reads before ctx
// ends. The largest group is the first.
func (s *Flows) LetterCauses(ctx context.Context, flow string) ([]LetterCause, error) {
	const pages, pageSize = 50, 20
	all, at := []LetterCause{}, map[[2]string]int{}
	for page, after := 0, uint64(0); page < pages && ctx.Err() == nil; page++ {
		letters, last, err := s.Letters(flow, after, pageSize)
		if err != nil {
			return nil, err
		}
		if after = last; last == 0 {
			break
		}
		for _, l := range letters {
			text := append(l.Failures, Failure{})[0].Message
			key := [2]string{l.Action, valuesInErrors.ReplaceAllString(text, "$1")}
			if _, known := at[key]; !known {
				at[key], all = len(all), append(all, LetterCause{Action: l.Action, Example: text})
			}
			all[at[key]].Count++
		}
	}
	slices.SortStableFunc(all, func(a, b LetterCause) int { return b.Count - a.Count })
	return all, nil
}
