package jobs

import (
	"cmp"
	"math"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
)

const maxMinutes = 7 * 24 * 60 // of a timeout

// Settings are the optional parts of a job, under AWS's names.
type Settings struct {
	Description string `json:"description,omitempty"`
	Selection   string `json:"targetSelection"`
	Rollout     struct {
		PerMinute   int64 `json:"maximumPerMinute,omitempty"`
		Exponential *struct {
			Base     float64 `json:"baseRatePerMinute"`
			Factor   float64 `json:"incrementFactor"`
			Criteria struct {
				Notified  int64 `json:"numberOfNotifiedThings,omitempty"`
				Succeeded int64 `json:"numberOfSucceededThings,omitempty"`
			} `json:"rateIncreaseCriteria"`
		} `json:"exponentialRate,omitempty"`
	} `json:"jobExecutionsRolloutConfig"`
	Abort struct {
		Criteria []abortCriterion `json:"criteriaList"`
	} `json:"abortConfig,omitzero"`
	Timeout struct {
		Minutes int64 `json:"inProgressTimeoutInMinutes"`
	} `json:"timeoutConfig,omitzero"`
	Retry struct {
		Criteria []retryCriterion `json:"criteriaList"`
	} `json:"jobExecutionsRetryConfig,omitzero"`
}

type abortCriterion struct {
	Failure string  `json:"failureType"`
	Action  string  `json:"action"`
	Percent float64 `json:"thresholdPercentage"`
	Least   int64   `json:"minNumberOfExecutedThings"`
}

type retryCriterion struct {
	Failure string `json:"failureType"`
	Retries int    `json:"numberOfRetries"`
}

const (
	anyFailure   = "ALL"
	isSnapshot   = "SNAPSHOT"
	isContinuous = "CONTINUOUS"
)

func (s *Settings) check() error {
	s.Selection = cmp.Or(s.Selection, isSnapshot)
	var expected string
	switch x := s.Rollout.Exponential; {
	case s.Selection != isSnapshot && s.Selection != isContinuous:
		expected = "the targetSelection SNAPSHOT or CONTINUOUS"
	case len(s.Description) > 2028:
		expected = "a description of at most 2,028 bytes"
	case s.Rollout.PerMinute < 0:
		expected = "a maximumPerMinute of at least 1"
	case x != nil && (x.Base < 1 || x.Factor < 1 || x.Factor > 5 ||
		min(x.Criteria.Notified, x.Criteria.Succeeded) != 0 ||
		max(x.Criteria.Notified, x.Criteria.Succeeded) < 1):
		expected = "a baseRatePerMinute of at least 1, an incrementFactor of 1 to 5, and one of " +
			"the rateIncreaseCriteria"
	case s.Timeout.Minutes < 0 || s.Timeout.Minutes > maxMinutes:
		expected = "an inProgressTimeoutInMinutes of 1 to 10,080"
	case len(s.Abort.Criteria) > 4 || slices.ContainsFunc(s.Abort.Criteria, abortCriterion.isWrong):
		expected = "abort criteria with the failureType FAILED, REJECTED, TIMED_OUT or ALL, the " +
			"action CANCEL, a thresholdPercentage up to 100, and a minNumberOfExecutedThings"
	case len(s.Retry.Criteria) > 2 || slices.ContainsFunc(s.Retry.Criteria, retryCriterion.isWrong):
		expected = "one or two retry criteria with the failureType FAILED, TIMED_OUT or ALL, and " +
			"at most 10 retries"
	default:
		return nil
	}
	return iot.InvalidRequest.Errorf("expected %s", expected)
}

func (a abortCriterion) isWrong() bool {
	return !slices.Contains([]string{Failed, Rejected, TimedOut, anyFailure}, a.Failure) ||
		a.Action != "CANCEL" || a.Percent <= 0 || a.Percent > 100 || a.Least < 1
}

func (r retryCriterion) isWrong() bool {
	return !slices.Contains([]string{Failed, TimedOut, anyFailure}, r.Failure) ||
		r.Retries < 0 || r.Retries > 10
}

func (a abortCriterion) isMet(c Counts) bool {
	failed := c[a.Failure]
	if a.Failure == anyFailure {
		failed = c[Failed] + c[Rejected] + c[TimedOut]
	}
	return c.sum() >= a.Least && 100*float64(failed) >= a.Percent*float64(c.sum())
}

// perMinute returns how many things may be notified in a minute.
func (s *Settings) perMinute(c Counts) float64 {
	rate := math.Inf(1)
	if s.Rollout.PerMinute > 0 {
		rate = float64(s.Rollout.PerMinute)
	}
	x := s.Rollout.Exponential
	if x == nil {
		return rate
	}
	steps := c[Succeeded] / max(x.Criteria.Succeeded, 1)
	if x.Criteria.Notified > 0 {
		steps = c.sum() / x.Criteria.Notified
	}
	return min(rate, x.Base*math.Pow(x.Factor, float64(steps)))
}
