package queueroom

// Pressure follows the queues that share a disk or a quota. While that is nearly full, they must
// not grow in sum, so the longest give up what the others gain. They keep what they had when there
// last was room, because a shortage that another program has caused is no reason to drop a message.
type Pressure struct {
	kept    int64
	isKnown bool
}

// Excess returns how much the queues must give up. total is their weight now, and lack says how
// many bytes too few are free.
func (p *Pressure) Excess(total, lack int64) int64 {
	if lack <= 0 || !p.isKnown {
		p.kept, p.isKnown = total, true
	}
	return max(min(lack, total-p.kept), 0)
}
