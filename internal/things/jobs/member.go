package jobs

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

// membership has the continuous jobs that a thing has while it is in some groups, and the others.
type membership struct {
	Groups []string
	Offers []offer
	Others []ending
}

// addMembers makes continuous jobs follow the registry.
func (j *Jobs) addMembers() {
	j.follow = shard.NewChange(j.s, "follow-groups", func(tx *shard.Tx, m membership) error {
		record := registry.Things.Get(tx)
		if record == nil || !slices.Equal(record.Groups, m.Groups) {
			return nil // the later change has its own follow-up
		}
		j.change(tx, func(t *thing) {
			for _, other := range m.Others {
				t.end(other)
			}
			for _, o := range m.Offers {
				t.take(o, record)
			}
		})
		return nil
	})
	regrouped := shard.NewFollowUp(j.s, "continuous-jobs", j.regrouped)
	j.registry.Regrouping = func(tx *shard.Tx) { regrouped.Add(tx, struct{}{}) }
	j.registry.Creating = func(tx *shard.Tx) {
		if queues.Load(tx) != nil { // a job may name an earlier thing of this name
			regrouped.Add(tx, struct{}{})
		}
	}
	j.registry.Deleting = func(tx *shard.Tx) {
		j.change(tx, func(t *thing) {
			for _, e := range t.pending() {
				t.set(e, Removed)
			}
		})
	}
}

// regrouped gives a thing the continuous jobs of its groups, and removes those of former groups.
func (j *Jobs) regrouped(c iot.Call, name string, _ struct{}) error {
	m, err := j.membershipOf(c, name)
	if err == nil && len(m.Offers)+len(m.Others) > 0 {
		err = j.follow.Do(c, name, m)
	}
	if err != nil {
		return err
	}
	return j.endCanceled(c, name) // a job may have ended meanwhile, and its sweep missed the thing
}

func (j *Jobs) membershipOf(c iot.Call, name string) (m membership, _ error) {
	all, err := continuous.Scan(j.s, c, "", "", 2*maxContinuous)
	if len(all) == 0 {
		return m, err
	}
	t, err := registry.Things.Read(j.s, c, name)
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
			m.Offers = append(m.Offers, job.offer(e.Key))
		} else {
			m.Others = append(m.Others, ending{e.Key, job.UID, Removed, true})
		}
	}
	return m, err
}
