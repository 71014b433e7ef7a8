package jobs

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

// membership says which continuous jobs a thing gets and loses after its groups have changed. A job
// is continuous if it also goes to things that join its groups later. A membership travels between
// nodes as JSON, so the names of its fields must stay.
type membership struct {
	// Groups are the thing's groups that Offers and Others were computed for. Nothing is applied if
	// they have changed since.
	Groups []string
	// Offers has the execution to queue for each continuous job that targets the thing.
	Offers []offer
	// Others ends the thing's executions of all other continuous jobs.
	Others []ending
}

// registerMembershipHooks makes continuous jobs follow the changes of things in the registry.
func (j *Jobs) registerMembershipHooks() {
	j.applyMembership = shard.NewChange(j.shards, "follow-groups",
		func(tx *shard.Tx, m membership) error {
			record := registry.Things.Get(tx)
			if record == nil || !slices.Equal(record.Groups, m.Groups) {
				// The thing has changed again, and that change has its own follow-up.
				return nil
			}
			j.changeQueue(tx, func(t *queueTx) {
				for _, other := range m.Others {
					t.endExecution(other)
				}
				for _, o := range m.Offers {
					t.acceptOffer(o, record)
				}
			})
			return nil
		})
	regrouped := shard.NewFollowUp(j.shards, "continuous-jobs", j.syncContinuousJobs)
	j.registry.Regrouping = func(tx *shard.Tx) { regrouped.Add(tx, struct{}{}) }
	j.registry.Creating = func(tx *shard.Tx) {
		// A job may target an earlier thing of this name.
		if queues.Load(tx) != nil {
			regrouped.Add(tx, struct{}{})
		}
	}
	j.registry.Deleting = func(tx *shard.Tx) {
		j.changeQueue(tx, func(t *queueTx) {
			for _, e := range t.pendingExecutions() {
				t.setStatus(e, Removed)
			}
		})
	}
}

// syncContinuousJobs gives a thing the continuous jobs of its groups, and removes those of former
// groups.
func (j *Jobs) syncContinuousJobs(c iot.Call, name string, _ struct{}) error {
	m, err := j.membershipOf(c, name)
	if err == nil && len(m.Offers)+len(m.Others) > 0 {
		err = j.applyMembership.Do(c, name, m)
	}
	if err != nil {
		return err
	}
	// A job may have been canceled meanwhile, and its steps may have missed this thing.
	return j.endCanceled(c, name)
}

// membershipOf sorts the continuous jobs into those that target a thing and the others.
func (j *Jobs) membershipOf(c iot.Call, name string) (m membership, _ error) {
	all, err := continuousJobs.Scan(j.shards, c, "", "", 2*maxContinuous)
	if len(all) == 0 {
		return m, err
	}
	t, err := registry.Things.Read(j.shards, c, name)
	if t == nil {
		return m, err
	}
	m.Groups = t.Groups
	groups, err := j.registry.WithAncestors(c, t.Groups)
	for _, e := range all {
		if job := e.Record; slices.ContainsFunc(job.Targets, func(target string) bool {
			group, ok := strings.CutPrefix(target, "thinggroup/")
			return target == "thing/"+name || ok && groups[group] != nil
		}) {
			m.Offers = append(m.Offers, job.offerFor(e.Key))
		} else {
			m.Others = append(m.Others,
				ending{Job: e.Key, UID: job.UID, Status: Removed, Force: true})
		}
	}
	return m, err
}
