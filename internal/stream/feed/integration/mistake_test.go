package integration

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	retired "github.com/uniomq/unio/internal/retired/api"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func (s *site) saveFlowFile(text string) {
	s.t.Helper()
	testenv.WriteFile(s.t, filepath.Join(s.config.Dir, "flows.toml"), text)
}

// reloadWith reloads with another flow file.
func (s *site) reloadWith(text string) {
	s.t.Helper()
	s.saveFlowFile(text)
	s.check(s.Reload(s.config.Parse(s.t)))
}

func (s *site) retiredItems() (all []string) {
	s.t.Helper()
	var list struct{ Items []retired.RetiredItem }
	s.do("GET /retired", nil, &list)
	for _, item := range list.Items {
		all = append(all, fmt.Sprint(item.Kind, " ", item.Name, " ", item.Messages))
	}
	return all
}

// stuckFlow returns a flow whose target never answers.
func stuckFlow(t *testing.T) string {
	t.Helper()
	return fmt.Sprintf(`
[connector.hook]
type = "http"
url = "http://127.0.0.1:%d/"
[flow.send]
sql = "SELECT payload FROM 'jobs/#'"
action = [{connector = "hook"}]
`, testenv.Listen(t).Addr().(*net.TCPAddr).Port)
}

func TestAnEmptyFlowFileCanBeUndone(t *testing.T) {
	t.Parallel()
	file := jobStream + work + stuckFlow(t)
	s := startSite(t, file)
	s.ReadConfig = func() (*config.Config, error) { return s.config.Parse(t), nil }
	publisher := s.connect(clean("publisher"))
	publishNumbers(t, publisher, "jobs/a", 1, 10)

	s.saveFlowFile("")
	var diff struct{ Removes []api.Removal }
	s.do("GET /config/diff", nil, &diff)
	if want := []api.Removal{
		{Kind: "flow", Name: "send", Retired: 10},
		{Kind: "stream", Name: "jobs", Retired: 10},
		{Kind: "queue", Name: "work", Retired: 10},
	}; !slices.Equal(diff.Removes, want) {
		t.Errorf("the preview has %+v", diff.Removes)
	}
	s.reloadWith("")
	publishNumbers(t, publisher, "jobs/a", 100, 101)
	s.expectProblem("unio retired delete queue work")
	s.stop()
	s.start()
	s.do("DELETE /retired/stream/jobs", nil, nil)
	if got := s.retiredItems(); !slices.Equal(got, []string{"flow send 10", "queue work 10"}) {
		t.Errorf("these are retired: %v", got)
	}

	s.reloadWith(file)
	publishNumbers(t, s.connect(clean("publisher")), "jobs/a", 11, 12)
	expectNumbers(t, s.worker(clean("worker"), 5, "$queue/work"), "jobs/a", 1, 12)
	expectNumbers(t, s.worker(clean("reader"), 5, "$s/earliest/jobs/#"), "jobs/a", 11, 12)
	session, _ := s.Broker().Session("$flow/send/hook", "")
	if n, _ := session.CountStored(); n != 12 || len(s.retiredItems()) > 0 {
		t.Errorf("the flow has %d messages, and %v are retired", n, s.retiredItems())
	}
}

func TestReadersOfARetiredStreamKeepTheirPositions(t *testing.T) {
	t.Parallel()
	for _, others := range []string{"", "[stream.other]\nfilters = ['other']\n"} {
		s := startSite(t, jobStream+others)
		present := s.worker(stored("present"), 5, "$stream/jobs")
		s.check(s.worker(stored("away"), 5, "$stream/jobs").Close())
		s.awaitAway("away")
		publisher := s.connect(clean("publisher"))
		publishNumbers(t, publisher, "jobs/a", 1, 10)
		expectNumbers(t, present, "jobs/a", 1, 10)

		s.reloadWith(others)
		away := s.worker(stored("away"), 5, "$stream/jobs")
		var clients struct{ Items []struct{ ID string } }
		s.do("GET /clients?state=offline", nil, &clients)
		if len(clients.Items) > 0 {
			t.Errorf("%v are shown as clients", clients.Items)
		}
		s.reloadWith(jobStream + others)
		publishNumbers(t, publisher, "jobs/a", 11, 12)
		expectNumbers(t, away, "jobs/a", 1, 12)
		expectNumbers(t, present, "jobs/a", 11, 12)
	}
}

func TestAPreviewCountsWhatLowerLimitsRemove(t *testing.T) {
	t.Parallel()
	s := startSite(t, "")
	definition := object{"filters": []string{"jobs/#"}}
	s.do("PUT /streams/jobs", definition, nil)
	publishNumbers(t, s.connect(clean("publisher")), "jobs/a", 1, 100)
	for keep, want := range map[int]int{0: 0, 30: 70} {
		var preview struct{ Removes int }
		definition["keep"] = keep
		s.do("POST /streams/jobs/preview", definition, &preview)
		if preview.Removes != want {
			t.Errorf("keep %d removes %d messages", keep, preview.Removes)
		}
	}
}

func TestMembersOfARetiredQueueGoOnWhenItIsBack(t *testing.T) {
	t.Parallel()
	for _, filter := range []string{"$queue/work", "$share/work/jobs/#"} {
		s := startSite(t, work)
		worker := s.worker(clean("worker"), 5, filter)
		s.reloadWith("")
		worker.Ping()
		s.reloadWith(work)
		publishNumbers(t, s.connect(clean("publisher")), "jobs/a", 1, 3)
		expectNumbers(t, worker, "jobs/a", 1, 3)
	}
}

func TestAStreamWithAGapOrWithoutAPastGivesWay(t *testing.T) {
	t.Parallel()
	const (
		day   = "stream.day = {filters = ['jobs/#'], max_age = '1d'}\n"
		week  = "stream.week = {filters = ['jobs/#'], max_age = '7d'}\n"
		short = "stream.short = {filters = ['jobs/#'], keep = 10}\n"
		long  = "stream.long = {filters = ['jobs/#'], keep = 20}\n"
	)
	s := startSite(t, day+week+short)
	publisher := s.connect(clean("publisher"))
	publishNumbers(t, publisher, "jobs/a", 1, 2)
	s.reloadWith(day + short)
	publishNumbers(t, publisher, "jobs/a", 3, 4)
	s.reloadWith(day + week + short + long)
	publishNumbers(t, publisher, "jobs/a", 5, 6)
	for _, filter := range []string{"$s/-15m/jobs/#", "$history/6/jobs/#"} {
		expectNumbers(t, s.worker(clean("reader"), 5, filter), "jobs/a", 1, 6)
	}
	const young = "stream.young = {filters = ['jobs/#'], max_age = '2d'}\n"
	s.reloadWith(week + young)
	publishNumbers(t, publisher, "jobs/a", 7, 8)
	expectNumbers(t, s.worker(clean("reader"), 5, "$s/-15m/jobs/#"), "jobs/a", 1, 2)
}

func TestASubscriptionGetsThePastOfAHistoryAndThenFollowsTheFullStream(t *testing.T) {
	t.Parallel()
	const history = "[stream.all]\nfilters = ['#']\nkeep = 50\n"
	const other = "[stream.jobs]\nfilters = ['other']\n"
	for _, before := range []string{history, history + other} {
		s := startSite(t, before)
		publisher := s.connect(clean("publisher"))
		publishNumbers(t, publisher, "jobs/a", 1, 40)
		published := time.Now()
		testenv.Until(t, "a millisecond has passed", func() bool {
			return time.Since(published) > time.Millisecond
		})
		s.reloadWith(history + jobStream)
		publishNumbers(t, publisher, "jobs/a", 41, 42)
		reader := s.worker(stored("reader"), 5, "$s/earliest/jobs/#")
		expectNumbers(t, reader, "jobs/a", 1, 42)

		s.reloadWith(jobStream)
		publishNumbers(t, publisher, "jobs/a", 43, 200)
		expectNumbers(t, reader, "jobs/a", 43, 200)
	}
}
