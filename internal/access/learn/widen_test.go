package learn

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/topic"
)

// judgeOf returns the suggestion for some requests, after checking that it allows them all.
func judgeOf(t *testing.T, requests []broker.Access) (judge *acl.Authorizer, text string) {
	t.Helper()
	text = recordOf(requests...).Suggest(SuggestOptions{}).Text
	judge = acl.New(acl.Options{Rules: []*acl.Rules{parse(t, text)}})
	for _, q := range requests {
		if !judge.Authorize(q) {
			t.Fatalf("%s may not %v %s:\n%s", q.Client.ID, q.Action, q.Topic, text)
		}
	}
	return judge, text
}

func TestForecastsDoNotOpenTheDoor(t *testing.T) {
	t.Parallel()
	hub := user("hub", "hub-1")
	requests := []broker.Access{publish(hub, "home/awning/set")}
	for room := range 24 {
		requests = append(requests, publish(hub, fmt.Sprint("home/room", room, "/forecast")))
	}
	_, text := judgeOf(t, requests)
	if !strings.Contains(text, " topic=home/+/forecast,home/awning/set ") {
		t.Error(text)
	}
}

func TestOnlyDiscoveryVariesInTwoLevels(t *testing.T) {
	t.Parallel()
	var requests []broker.Access
	for i := range 25 {
		for _, shape := range []string{"home/%d/%d/set", "homeassistant/sensor/%d/%d/config"} {
			q := publish(user("hub", "hub-1"), fmt.Sprintf(shape, i/5, i%5))
			q.Retain = true
			requests = append(requests, q)
		}
	}
	_, text := judgeOf(t, requests)
	if strings.Count(text, "+") != 2 || !strings.Contains(text, "homeassistant/sensor/+/+/config") {
		t.Error(text)
	}
}

func TestDevicesWithOneLoginDoNotCommandEachOther(t *testing.T) {
	t.Parallel()
	var requests []broker.Access
	for i := range 150 {
		c := user("shelly", fmt.Sprint("plug", i))
		requests = append(requests, subscribe(c, c.ID+"/rpc"), subscribe(c, c.ID+"/command"))
		for rest := range strings.FieldsSeq("online events/rpc status/sys status/wifi " +
			"status/mqtt status/switch:0 debug/log") {
			requests = append(requests, publish(c, c.ID+"/"+rest))
		}
	}
	if _, text := judgeOf(t, requests); strings.Contains(text, "+") {
		t.Error(text)
	}
}

// Each + must stand for more than maxSiblings values that were seen there.
func TestAWildcardStandsOnlyWhereTopicsHaveVaried(t *testing.T) {
	t.Parallel()
	random := testenv.Random(t)
	hub := user("hub", "hub-1")
	for range testenv.Size(100, 1000) {
		var requests []broker.Access
		seen := map[string]bool{}
		for range 1 + random.IntN(6) {
			varieties := make([]int, 2+random.IntN(3))
			for depth := range varieties {
				varieties[depth] = []int{1, 1, 2, 8, 40}[random.IntN(5)]
			}
			offset := random.IntN(3)
			for range 1 + random.IntN(120) {
				name := "home"
				for _, variety := range varieties {
					name += fmt.Sprint("/", offset+random.IntN(variety))
				}
				seen[name], requests = true, append(requests, publish(hub, name))
			}
		}
		_, text := judgeOf(t, requests)
		_, filters, _ := strings.Cut(text, " topic=")
		filters, _, _ = strings.Cut(filters, " ")
		for filter := range strings.SplitSeq(filters, ",") {
			checkVariety(t, filter, seen)
		}
	}
}

func checkVariety(t *testing.T, filter string, seen map[string]bool) {
	t.Helper()
	for depth, level := range strings.Split(filter, "/") {
		if level != "+" {
			continue
		}
		values, matched := map[string]bool{}, 0
		for name := range seen {
			if topic.Match(filter, name) {
				values[strings.Split(name, "/")[depth]] = true
				matched++
			}
		}
		if len(values) <= maxSiblings {
			t.Fatalf("%s stands for %d topics, with %d values in level %d",
				filter, matched, len(values), depth)
		}
	}
}

func TestWhatAFullRecordHasWidenedIsNamed(t *testing.T) {
	t.Parallel()
	var requests []broker.Access
	for i := range 2 * roomOfSubject {
		requests = append(requests, publish(user("hub", "h"), fmt.Sprint("data/", i, "/", i)))
	}
	if _, text := judgeOf(t, requests); !strings.Contains(text, "nobody has done: data/+/+.") {
		t.Error(text)
	}
}

func TestDevicesThatBehaveAlikeShareTheirLines(t *testing.T) {
	t.Parallel()
	var requests []broker.Access
	for i := range 700 {
		c := user(fmt.Sprintf("tasmota_%06X", i), fmt.Sprintf("DVES_%06X", i))
		requests = append(requests, publish(c, "tele/"+c.Username+"/STATE"),
			subscribe(c, "cmnd/"+c.Username+"/#"), subscribe(c, "cmnd/"+c.ID+"_fb/#"),
			subscribe(c, "cmnd/tasmotas/#"))
		if i%2 == 0 {
			requests = append(requests, publish(c, "tele/"+c.Username+"/SENSOR"))
		}
		if i == 0 {
			requests = append(requests, publish(c, "siren/set"))
		}
	}
	judge, text := judgeOf(t, requests)
	if len(statements(text)) != 7 || !strings.Contains(text, "cmnd/%c_fb/#,cmnd/%u/#") {
		t.Error(text)
	}
	second := user("tasmota_000001", "DVES_000001")
	for _, name := range []string{"siren/set", "tele/tasmota_000001/SENSOR"} {
		if judge.Authorize(publish(second, name)) {
			t.Errorf("it may publish to %s", name)
		}
	}
}

func TestRandomIDsOfClientsAndRequestsWorkAgainAfterARestart(t *testing.T) {
	t.Parallel()
	const first = "0b6f4c1e-8a53-4f0e-9d27-3c5a7e1b9f40"
	const second = "7d1e02aa-11c9-4b7d-8e3f-62a0c4d5b7e8"
	before := anonymous("5kQw9ZbT2mXc7LpR0aVd3N")
	judge, text := judgeOf(t, []broker.Access{
		publish(before, "lamp/set"),
		subscribe(before, "re/"+first), subscribe(before, "re/"+second),
		subscribe(before, "rpc/req-"+first), subscribe(before, "rpc/req-"+second),
		publish(before, "door/"+first+"/set"), publish(before, "door/"+second+"/set"),
		publish(anonymous("LivingRoomTempSensor1"), "temp"),
	})
	after, stranger := anonymous("1aaBcdEfghijK2lmnopQrs"), anonymous("1aaBcdEfghijK2lmnopQrs")
	stranger.RemoteAddr = &net.TCPAddr{IP: net.IPv4(192, 0, 2, 2)}
	for q, want := range map[*broker.Access]bool{
		new(publish(after, "lamp/set")): true, new(subscribe(after, "re/other")): true,
		new(publish(after, "door/x/set")): false, new(publish(after, "temp")): false,
		new(publish(stranger, "lamp/set")): false, new(subscribe(after, "rpc/req-other")): true,
	} {
		if judge.Authorize(*q) != want {
			t.Errorf("%s from %v: want %v\n%s", q.Topic, q.Client.RemoteAddr, want, text)
		}
	}
}

func TestThoseWhoWereNotSeenAreNamed(t *testing.T) {
	t.Parallel()
	tried := newTrial(parse(t, "allow write topic=#"), tenantLimits, nil)
	guest := user("guest", "g")
	guest.LoggedIn = false
	record := recordOf(publish(user("ann", "a"), "x"), publish(guest, "x"))
	tried.check(new(publish(user("ann", "a"), "x")))
	tried.check(new(publish(guest, "x")))
	for _, seen := range []Sightings{record.Sightings(), tried.export().Seen} {
		got := seen.Unseen([]string{"ann", "monthly"}, []Sighting{{ID: "a"}, {ID: "meter"}})
		all := slices.Concat(got.Users, got.Sessions, got.Unchecked)
		if !slices.Equal(all, []string{"monthly", "meter", "guest"}) {
			t.Errorf("got %+v", got)
		}
	}
}
