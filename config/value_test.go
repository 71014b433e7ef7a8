package config

import "testing"

func TestNumbersTakeTheUnitsOfStreams(t *testing.T) {
	t.Parallel()
	const refused = -1
	number := func(unit string) Option { return Option{Kind: Number, Max: 1 << 50, Unit: unit} }
	for _, c := range []struct {
		option Option
		text   string
		want   int64
	}{
		{number("bytes"), "500M", 500_000_000},
		{number("bytes"), "1.5GiB", 3 << 29},
		{number("bytes"), "0x1B", 27},
		{number("bytes"), "010", 8},
		{number("bytes"), "09", refused},
		{number("bytes"), "7d", refused},
		{number("seconds"), "7d", 7 * 86400},
		{number("seconds"), "5m", 300},
		{number("seconds"), "1500ms", refused},
		{number("milliseconds"), "1.5s", 1500},
		{number("messages"), "1k", refused},
		{Option{Kind: Duration}, "1m", 30 * 86400},
		{Option{Kind: Duration}, "1h30m", 5400},
	} {
		v, _, err := c.option.read(c.text)
		if err != nil {
			v.number = refused
		}
		if v.number != c.want {
			t.Errorf("%s %s: got %d, %v", c.text, c.option.Unit, v.number, err)
		}
	}
}
