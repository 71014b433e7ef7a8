package jobs

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
)

// maxTimeoutMinutes is the longest timeout of an execution or of one of its steps.
const maxTimeoutMinutes = 7 * 24 * 60

// The bounds of the lifetime of a presigned URL, in seconds. The highest is the default.
const (
	minURLSeconds = 60
	maxURLSeconds = 3600
)

// Settings are the optional parts of a job, under AWS's names.
type Settings struct {
	// Selection is SNAPSHOT if the job goes to the things that its groups have when it is created,
	// and CONTINUOUS if it also goes to later members.
	Selection string `json:"targetSelection"`
	Options
}

// Options are the settings that a template can have, and that UpdateJob can change.
type Options struct {
	// Description is free text.
	Description string `json:"description,omitempty"`
	// PresignedURLs configures the URLs that replace the placeholders in the document.
	PresignedURLs presignedURLConfig `json:"presignedUrlConfig,omitzero"`
	// Rollout limits how fast things get the job.
	Rollout struct {
		// PerMinute is the highest number of things in a minute. Zero means no limit.
		PerMinute int64 `json:"maximumPerMinute,omitempty"`
		// Exponential makes the rate grow as the rollout proceeds. It is nil for a constant rate.
		Exponential *struct {
			// Base is the first rate, in things per minute.
			Base float64 `json:"baseRatePerMinute"`
			// Factor multiplies the rate each time that Criteria is met again.
			Factor float64 `json:"incrementFactor"`
			// Criteria says when the rate grows. Exactly one of its fields is set.
			Criteria struct {
				// Notified is the number of things that get the job before each increase.
				Notified int64 `json:"numberOfNotifiedThings,omitempty"`
				// Succeeded is the number of executions that succeed before each increase.
				Succeeded int64 `json:"numberOfSucceededThings,omitempty"`
			} `json:"rateIncreaseCriteria"`
		} `json:"exponentialRate,omitempty"`
	} `json:"jobExecutionsRolloutConfig"`
	// Abort cancels the job if too many executions fail.
	Abort struct {
		// Criteria are alternatives: the job is canceled when one of them is met.
		Criteria []abortCriterion `json:"criteriaList"`
	} `json:"abortConfig,omitzero"`
	// Timeout ends executions that stay in progress for too long.
	Timeout struct {
		// Minutes is counted from the start of an execution. Zero means no timeout.
		Minutes int64 `json:"inProgressTimeoutInMinutes"`
	} `json:"timeoutConfig,omitzero"`
	// Retry queues failed executions again.
	Retry struct {
		// Criteria has the number of retries for each kind of failure.
		Criteria []retryCriterion `json:"criteriaList"`
	} `json:"jobExecutionsRetryConfig,omitzero"`
}

// presignedURLConfig configures the presigned URLs of a job.
type presignedURLConfig struct {
	// RoleARN is only kept for the API. The broker signs with the operator's key.
	RoleARN string `json:"roleArn,omitempty"`
	// Seconds is how long a URL is valid. Zero means maxURLSeconds.
	Seconds int64 `json:"expiresInSec,omitempty"`
}

// abortCriterion is a share of failed executions at which a job is canceled.
type abortCriterion struct {
	// Failure is the status that counts as a failure: FAILED, REJECTED, TIMED_OUT, or ALL for these
	// three.
	Failure string `json:"failureType"`
	// Action must be CANCEL.
	Action string `json:"action"`
	// Percent is the share of all the job's executions, above 0 and up to 100.
	Percent float64 `json:"thresholdPercentage"`
	// MinExecutions is the number of executions that the job must have before the criterion
	// applies.
	MinExecutions int64 `json:"minNumberOfExecutedThings"`
}

// retryCriterion is the number of retries for one kind of failure.
type retryCriterion struct {
	// Failure is FAILED, TIMED_OUT, or ALL for both.
	Failure string `json:"failureType"`
	// Retries is the number of further attempts, from 0 to 10.
	Retries int `json:"numberOfRetries"`
}

const (
	anyFailure          = "ALL"
	selectionSnapshot   = "SNAPSHOT"
	selectionContinuous = "CONTINUOUS"
)

// override replaces each option that other has.
func (s *Options) override(other Options) {
	s.Description = cmp.Or(other.Description, s.Description)
	s.PresignedURLs = cmp.Or(other.PresignedURLs, s.PresignedURLs)
	s.Rollout = cmp.Or(other.Rollout, s.Rollout)
	s.Timeout = cmp.Or(other.Timeout, s.Timeout)
	if other.Abort.Criteria != nil {
		s.Abort = other.Abort
	}
	if other.Retry.Criteria != nil {
		s.Retry = other.Retry
	}
}

// hasRollout reports whether the options limit the rate of the rollout.
func (s *Options) hasRollout() bool { return s.Rollout != Options{}.Rollout }

// urlLifetime returns how long a presigned URL is valid.
func (s *Options) urlLifetime() time.Duration {
	return time.Duration(cmp.Or(s.PresignedURLs.Seconds, maxURLSeconds)) * time.Second
}

// addMembers adds the members of a struct to a response, by way of their JSON.
func addMembers(o iot.Object, members any) error {
	text, err := json.Marshal(members)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, &o)
}

// check returns an error for invalid options.
func (s *Options) check() error {
	var expected string
	switch exponential := s.Rollout.Exponential; {
	case s.PresignedURLs.isInvalid():
		expected = "an expiresInSec of 60 to 3,600, and a roleArn of at most 2,048 bytes"
	case len(s.Description) > 2028:
		expected = "a description of at most 2,028 bytes"
	case s.Rollout.PerMinute < 0:
		expected = "a maximumPerMinute of at least 1"
	case exponential != nil &&
		(exponential.Base < 1 || exponential.Factor < 1 || exponential.Factor > 5 ||
			min(exponential.Criteria.Notified, exponential.Criteria.Succeeded) != 0 ||
			max(exponential.Criteria.Notified, exponential.Criteria.Succeeded) < 1):
		expected = "a baseRatePerMinute of at least 1, an incrementFactor of 1 to 5, and one of " +
			"the rateIncreaseCriteria"
	case s.Timeout.Minutes < 0 || s.Timeout.Minutes > maxTimeoutMinutes:
		expected = "an inProgressTimeoutInMinutes of 1 to 10,080"
	case len(s.Abort.Criteria) > 4 ||
		slices.ContainsFunc(s.Abort.Criteria, abortCriterion.isInvalid):
		expected = "abort criteria with the failureType FAILED, REJECTED, TIMED_OUT or ALL, the " +
			"action CANCEL, a thresholdPercentage up to 100, and a minNumberOfExecutedThings"
	case len(s.Retry.Criteria) > 2 ||
		slices.ContainsFunc(s.Retry.Criteria, retryCriterion.isInvalid):
		expected = "one or two retry criteria with the failureType FAILED, TIMED_OUT or ALL, and " +
			"at most 10 retries"
	default:
		return nil
	}
	return iot.InvalidRequest.Errorf("expected %s", expected)
}

func (p presignedURLConfig) isInvalid() bool {
	return p.Seconds != 0 && (p.Seconds < minURLSeconds || p.Seconds > maxURLSeconds) ||
		len(p.RoleARN) > 2048
}

func (a abortCriterion) isInvalid() bool {
	return !slices.Contains([]string{Failed, Rejected, TimedOut, anyFailure}, a.Failure) ||
		a.Action != "CANCEL" || a.Percent <= 0 || a.Percent > 100 || a.MinExecutions < 1
}

func (r retryCriterion) isInvalid() bool {
	return !slices.Contains([]string{Failed, TimedOut, anyFailure}, r.Failure) ||
		r.Retries < 0 || r.Retries > 10
}

// isMet reports whether enough things have failed. A thing whose failed attempt is being retried
// counts as failed until the retry has ended.
func (a abortCriterion) isMet(total shardCount) bool {
	c := total.Counts
	failed := c[a.Failure] + total.Retrying[a.Failure]
	if a.Failure == anyFailure {
		failed = c[Failed] + c[Rejected] + c[TimedOut] + total.Retrying.sum()
	}
	return c.sum() >= a.MinExecutions && 100*float64(failed) >= a.Percent*float64(c.sum())
}

// perMinute returns how many things may be notified in a minute.
func (s *Settings) perMinute(c Counts) float64 {
	rate := math.Inf(1)
	if s.Rollout.PerMinute > 0 {
		rate = float64(s.Rollout.PerMinute)
	}
	exponential := s.Rollout.Exponential
	if exponential == nil {
		return rate
	}
	steps := c[Succeeded] / max(exponential.Criteria.Succeeded, 1)
	if exponential.Criteria.Notified > 0 {
		steps = c.sum() / exponential.Criteria.Notified
	}
	return min(rate, exponential.Base*math.Pow(exponential.Factor, float64(steps)))
}
