package mount

import "testing"

func TestAFilterGetsItsMountPointAfterTheGroup(t *testing.T) {
	t.Parallel()
	for filter, want := range map[string]string{"a/#": "m/a/#", "$share/g/a": "$share/g/m/a"} {
		if got := Filter("m/", filter); got != want {
			t.Errorf("%s: got %s, want %s", filter, got, want)
		}
	}
}

func TestTheTableKnowsEachTopicThatAMountPointMayHide(t *testing.T) {
	t.Parallel()
	var table Table
	table.Add("plant", "m/")
	for _, c := range []struct {
		point, filter, name string
		isHidden            bool
	}{
		{"m/", "m/#", "m/a", false},
		{"m/", "m/#", "m/$SYS/a", true},
		{"m/", "m/$SYS/#", "m/$SYS/a", false},
		{"m/", "m/#", "m/", true},
		{"$tenant/a/", "$tenant/a/#", "$tenant/a", true},
	} {
		if got := Hides(c.point, c.filter, c.name); got != c.isHidden {
			t.Errorf("%+v: got %t", c, got)
		}
		if c.isHidden && (table.IsUnused([]byte(c.name)) || !table.MayHide([]byte(c.name))) {
			t.Errorf("%+v: the table rules it out", c)
		}
	}
}

func TestAListenerKeepsItsEarlierMountPoints(t *testing.T) {
	t.Parallel()
	var table Table
	table.Add("plant", "old/")
	table.Add("plant", "new/")
	if got := table.PointOf("plant", "old/a"); got != "old/" {
		t.Errorf("got %q", got)
	}
	if got := table.Unmount("office", []byte("new/a")); string(got) != "new/a" {
		t.Errorf("another listener sees %q", got)
	}
}
