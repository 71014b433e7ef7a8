package bucket

const (
	second = 1000
	minute = 60 * second
	hour   = 60 * minute
	day    = 24 * hour
)

// roundSteps are the lengths that buckets shorter than a day can have. Because there are few, a
// range that moves with the clock keeps its buckets.
var roundSteps = [...]int64{
	second, 2 * second, 5 * second, 10 * second, 15 * second, 30 * second,
	minute, 2 * minute, 5 * minute, 10 * minute, 15 * minute, 30 * minute,
	hour, 2 * hour, 3 * hour, 6 * hour, 12 * hour,
}

// A Grid divides a range into buckets. From and To are multiples of Step, and To is exclusive.
type Grid struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	Step int64 `json:"step"`
}

// NewGrid returns the grid with the shortest round step that divides a range, which includes last,
// into n buckets or fewer. The alignment can add one. No time may be negative.
func NewGrid(first, last int64, n int) Grid {
	// Two times that are relative to now are read one after the other, so a range of a round length
	// may be a little longer.
	const tolerance = 100
	least := (last - first - tolerance + int64(n) - 1) / int64(n)
	g := Grid{Step: (least + day - 1) / day * day}
	for _, step := range roundSteps {
		if step >= least {
			g.Step = step
			break
		}
	}
	g.To = g.StartOf(last) + g.Step
	g.From = max(g.StartOf(first), g.To-int64(n+1)*g.Step)
	return g
}

// StartOf returns the beginning of the bucket that has a time.
func (g Grid) StartOf(at int64) int64 { return at - at%g.Step }
