// Package awsiot copies a fleet from AWS IoT Core to a running Unio, through AWS's HTTP APIs on
// both sides. It only reads from AWS. See ADR 133.
//
// A run lists each kind of object in AWS, and makes Unio's object equal to it. It keeps no more
// than a digest of each name, and needs no state from earlier runs.
package awsiot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// Workers is the number of requests that a migration sends to one side at a time.
const Workers = 32

// Options describe a migration.
type Options struct {
	// From is AWS, and To is Unio.
	From, To Endpoint
	// Only has the names of the kinds to copy, or is empty for all. See Kinds.
	Only []string
	// DryRun changes nothing, and reports what a run would do.
	DryRun bool
	// Replace discards the changes that were made in Unio to shadows and retained messages.
	Replace bool
	// Delete deletes the objects that AWS does not have.
	Delete bool
	// Folder is where the run notes its progress, in a file.
	Folder string
	// Note is called with each line of the report as it arises.
	Note func(line string)
	// Progress is called for each object that is listed, with their number so far.
	Progress func(kind string, listed int)
}

// step copies the objects of one list in AWS.
type step struct {
	// kind names the objects in the report and in Options.Only.
	kind string
	// list lists the objects, or those that they belong to.
	list listing
	// copy makes Unio's object equal to an item of the list, and counts what it has done.
	copy func(m *migration, ctx context.Context, name string, item object) error
	// isSerial is true if the objects must be copied one after another.
	isSerial bool
	// describe reads one object, and remove deletes one in Unio. Both are zero if the objects only
	// belong to those of the list, and then copy also looks for those that only Unio has.
	describe operation
	remove   func(m *migration, ctx context.Context, name string) error
}

// The kinds of objects.
const (
	kindTypes        = "types"
	kindGroups       = "groups"
	kindPolicies     = "policies"
	kindTemplates    = "templates"
	kindCAs          = "cas"
	kindCertificates = "certificates"
	kindThings       = "things"
	kindPrincipals   = "principals"
	kindMembers      = "members"
	kindAttachments  = "attachments"
	kindDeprecations = "deprecations"
	kindRetained     = "retained"
	kindShadows      = "shadows"
	kindRules        = "rules"
	kindTags         = "tags"
)

// steps returns all steps, each after those that it needs. Rules come last, so that the first run
// does not feed them with the messages that it copies.
func steps() []step {
	type m = migration
	return []step{
		{kindTypes, listTypes, (*m).copyType, false, describeType, (*m).removeType},
		{kindGroups, listGroups, (*m).copyGroup, true, describeGroup, (*m).removeGroup},
		{kindPolicies, listPolicies, (*m).copyPolicy, false, getPolicy, (*m).removePolicy},
		{
			kindTemplates, listTemplates, (*m).copyTemplate, false,
			describeTemplate, (*m).removeTemplate,
		},
		{kindCAs, listCAs, (*m).copyCA, false, describeCA, (*m).removeCA},
		{
			kindCertificates, listCertificates, (*m).copyCertificate, false,
			describeCertificate, (*m).removeCertificate,
		},
		{kindThings, listThings, (*m).copyThing, false, describeThing, (*m).removeThing},
		{kind: kindPrincipals, list: listThings, copy: (*m).copyPrincipals},
		{kind: kindMembers, list: listGroups, copy: (*m).copyMembers},
		{kind: kindAttachments, list: listPolicies, copy: (*m).copyAttachments},
		{kind: kindDeprecations, list: listTypes, copy: (*m).copyDeprecation},
		{kindRetained, listRetained, (*m).copyRetained, false, getRetained, (*m).removeRetained},
		{kind: kindShadows, list: listThings, copy: (*m).copyShadows},
		{kindRules, listRules, (*m).copyRule, true, getTopicRule, (*m).removeRule},
	}
}

// Kinds returns the names for Options.Only.
func Kinds() (all []string) {
	for _, s := range steps() {
		all = append(all, s.kind)
	}
	return all
}

// migration is one run.
type migration struct {
	Options
	source, target *client
	report         *Report
	journal        *journal
	// linkSlots bounds the requests about the members of groups and the targets of policies, of
	// which one object may have many.
	linkSlots chan struct{}

	// mu guards the fields below.
	mu sync.Mutex
	// listed has the objects that AWS has listed, of the kinds that can be removed.
	listed map[digest]struct{}
	// postponed has the changes that wait for the end of the run.
	postponed []postponed
}

// errIncomplete says that a part of an object was left, and has been reported.
var errIncomplete = errors.New("a part was left")

// Run copies a fleet. It returns the report also after an error. Another Run with the same Options
// then resumes.
func Run(ctx context.Context, o Options) (_ *Report, err error) {
	report := &Report{note: o.Note, counts: make(map[string]*[outcomes]int)}
	m := &migration{
		Options: o, source: newClient(o.From, report), target: newClient(o.To, report),
		report:    report,
		linkSlots: make(chan struct{}, Workers),
		listed:    make(map[digest]struct{}),
	}
	if err := m.begin(ctx); err != nil {
		return m.report, err
	}
	defer func() { err = errors.Join(err, m.journal.close(err == nil)) }()
	selected := slices.DeleteFunc(steps(),
		func(s step) bool { return len(o.Only) > 0 && !slices.Contains(o.Only, s.kind) })
	for _, s := range selected {
		if err := m.copyAll(ctx, s); err != nil {
			return m.report, err
		}
	}
	for _, s := range slices.Backward(selected) {
		if err := m.handleExtras(ctx, s); err != nil {
			return m.report, err
		}
	}
	if err := m.retryPostponed(ctx); err != nil {
		return m.report, err
	}
	if len(o.Only) == 0 {
		err = m.reportUncopied(ctx)
	}
	return m.report, err
}

// begin connects to both sides, and opens the journal.
func (m *migration) begin(ctx context.Context) (err error) {
	if err := m.target.connect(ctx); err != nil {
		return err
	}
	if err := m.source.connect(ctx); err != nil || m.DryRun {
		return err
	}
	key, err := m.To.Credentials.Retrieve(ctx)
	if err != nil {
		return err
	}
	run := fmt.Sprintf("from %s to %s as %s, only %s, replace %t, delete %t", m.source.Data,
		m.target.Control, key.AccessKeyID, strings.Join(m.Only, ","), m.Replace, m.Delete)
	m.journal, err = openJournal(journalPath(m.Folder, run), run)
	if err == nil && len(m.journal.earlier) > 0 {
		m.report.say("Resuming the run of %s.", m.journal.began.Format(time.RFC3339))
	}
	return err
}

// copyAll copies all objects of a step.
func (m *migration) copyAll(ctx context.Context, s step) error {
	workers, working := errgroup.WithContext(ctx)
	workers.SetLimit(Workers)
	if s.isSerial {
		workers.SetLimit(1)
	}
	listed := 0
	m.Progress(s.kind, listed)
	start := func(name string, item object) error {
		listed++
		m.Progress(s.kind, listed)
		workers.Go(func() error { return m.copyOne(working, s, name, item) })
		return working.Err()
	}
	listErr := m.source.each(working, s.list, s.list.request(), start)
	if err := workers.Wait(); err != nil {
		return err
	}
	return listErr
}

// copyOne copies an object, unless that was done before. It returns only errors that end the run.
func (m *migration) copyOne(ctx context.Context, s step, name string, item object) error {
	if s.remove != nil && !m.markListed(digestOf(s.kind, name)) {
		return nil
	}
	// An object is copied again if its list shows a change. Shadows always are, because devices
	// depend on their versions.
	d := digestOf(s.kind, fmt.Sprint(name, item))
	if m.journal.has(d) {
		m.report.count(s.kind, resumed)
		return nil
	}
	err := m.leaveIfRefused(s.kind, name, s.copy(m, ctx, name, item))
	if errors.Is(err, errIncomplete) {
		return nil
	}
	if err != nil || s.kind == kindShadows {
		return err
	}
	return m.journal.add(d)
}

// markListed notes that AWS has an object, and reports whether that is new.
func (m *migration) markListed(d digest) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, isKnown := m.listed[d]
	m.listed[d] = struct{}{}
	return !isKnown
}

// uncopyable is the reason why the migration itself leaves an object.
type uncopyable string

func (u uncopyable) Error() string { return string(u) }

// leaveIfRefused reports an error that concerns only one object, and returns errIncomplete for it.
// It ignores an object that AWS has deleted since it was listed, and returns any other error.
func (m *migration) leaveIfRefused(kind, name string, err error) error {
	refused, isRefusal := errors.AsType[*refusal](err)
	_, isUncopyable := errors.AsType[uncopyable](err)
	switch {
	case isMissing(err) && refused.side == AWS:
		return nil
	case isUncopyable || isRefusal && refused.isAboutObject():
		m.report.leave(kind, name, err)
		return errIncomplete
	}
	return err
}

// write sends requests to Unio, unless this is a dry run.
func (m *migration) write(ctx context.Context, requests ...request) error {
	for i := 0; i < len(requests) && !m.DryRun; i++ {
		if err := m.target.do(ctx, requests[i]); err != nil {
			return err
		}
	}
	return nil
}

// apply calls write, and then counts the outcome for an object.
func (m *migration) apply(ctx context.Context, kind string, o outcome, requests ...request) error {
	err := m.write(ctx, requests...)
	if err == nil {
		m.report.count(kind, o)
	}
	return err
}

// keepOld handles an error of a change to an object that Unio has. If the change was refused, it
// sends the requests that make the old object harmless, and says that in the error.
func (m *migration) keepOld(ctx context.Context, err error, what string, safe ...request) error {
	if refused, ok := errors.AsType[*refusal](err); !ok || !refused.isAboutObject() {
		return err
	}
	if safeErr := m.write(ctx, safe...); safeErr != nil {
		return safeErr
	}
	return fmt.Errorf("%w; Unio keeps %s", err, what)
}

// parts collects the errors of the parts of an object, such as the shadows of a thing.
type parts struct {
	// err is nil, errIncomplete, or the first error that ends the run.
	err error
}

// add notes a result of leaveIfRefused.
func (p *parts) add(err error) {
	if err != nil && (p.err == nil || errors.Is(p.err, errIncomplete)) {
		p.err = err
	}
}
