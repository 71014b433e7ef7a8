package stream

import (
	"slices"

	"github.com/uniomq/unio/store"
)

// seek returns the Position of a Start.
func (p *partition) seek(start *Start, sel *Selection) (Position, error) {
	newest := p.log.Size().Newest
	switch {
	case sel.Reverse:
		return p.seekEnd(sel.To, newest)
	case start.Latest:
		return p.positionAt(newest, Position{Began: newest})
	case len(start.After) > 0:
		after := start.After[0]
		return p.verify(Position{Ordinal: after.Ordinal, Accepted: after.Accepted, Began: newest})
	case sel.PerTopic > 0 && sel.To != 0:
		// The last messages of each topic are those that the history had at that time.
		began, err := p.lastUpTo(sel.To, newest)
		if err != nil {
			return Position{}, err
		}
		return p.seekTime(max(start.Time, sel.From), began)
	default:
		return p.seekTime(max(start.Time, sel.From), newest)
	}
}

// lastUpTo returns the ordinal before the first message that is later than a time.
func (p *partition) lastUpTo(to int64, newest uint64) (uint64, error) {
	after, err := p.bisect(to + 1)
	dates, buffer := p.dates(), make([]store.Delivery, 0, readChunk())
	for err == nil && after < newest {
		var chunk []store.Delivery
		chunk, err = p.log.Read(store.Span{After: after, To: newest}, buffer)
		if len(chunk) == 0 {
			break
		}
		for _, d := range chunk {
			if dates.of(&d) > to {
				return after, nil
			}
			after = d.Ordinal
		}
	}
	return min(after, newest), err
}

// positionAt returns a position that is moved to just after an ordinal.
func (p *partition) positionAt(ordinal uint64, pos Position) (Position, error) {
	last, found, err := p.first(store.Span{After: p.floor.Load(), To: ordinal, Reverse: true})
	pos.Ordinal = ordinal
	if found {
		pos.Accepted = last.Message.Accepted
	}
	return pos, err
}

// seekTime returns the position before the first message of a time. 0 is before all messages.
func (p *partition) seekTime(from int64, began uint64) (Position, error) {
	after := p.floor.Load()
	if from != 0 {
		var err error
		after, err = p.bisect(from - p.skew)
		if err != nil {
			return Position{}, err
		}
	}
	return p.positionAt(after, Position{Began: began, From: from})
}

// seekEnd returns the position from which a reverse reader finds all messages up to a time. 0 is
// after all messages.
func (p *partition) seekEnd(to int64, newest uint64) (Position, error) {
	pos := Position{Ordinal: newest + 1, Began: newest}
	if to == 0 {
		return pos, nil
	}
	eras, err := p.erasWithin(0, to)
	if err != nil {
		return pos, err
	}
	after, err := p.bisectIn(store.Span{After: eras.lastBegins, To: newest}, to+p.skew+1)
	if err != nil {
		return pos, err
	}
	// Like bisect, this looks one chunk further for messages that are out of order.
	for range 2 {
		chunk, err := p.log.Read(store.Span{After: after, To: newest},
			make([]store.Delivery, 0, disorderChunk))
		if err != nil || len(chunk) == 0 {
			return pos, err
		}
		after = chunk[len(chunk)-1].Ordinal
	}
	pos.Ordinal = after + 1
	return pos, nil
}

// bisect returns an ordinal up to which all messages are earlier than a time.
func (p *partition) bisect(at int64) (uint64, error) {
	eras, err := p.erasWithin(at, 0)
	if err != nil {
		return 0, err
	}
	return p.bisectIn(store.Span{To: eras.firstEnds}, at)
}

// bisectIn is bisect for a span whose dates do not go back across the time. Times are not quite in
// order even on one node, because a publisher may wait between its time and its commit. So after
// the bisection it goes back, until a whole chunk is earlier.
func (p *partition) bisectIn(span store.Span, at int64) (uint64, error) {
	dates, floor := p.dates(), max(p.floor.Load(), span.After)
	low, high := floor, min(span.To, p.log.Size().Newest)
	for low < high {
		middle := low + (high-low)/2
		d, found, err := p.first(store.Span{After: middle, To: high})
		switch {
		case err != nil:
			return 0, err
		case found && dates.of(&d) < at:
			low = d.Ordinal
		default:
			high = middle
		}
	}
	isLate := func(d store.Delivery) bool { return dates.of(&d) >= at }
	buffer := make([]store.Delivery, 0, disorderChunk)
	for {
		chunk, err := p.log.Read(store.Span{After: floor, To: low, Reverse: true}, buffer)
		if err != nil || !slices.ContainsFunc(chunk, isLate) {
			return low, err
		}
		low = chunk[len(chunk)-1].Ordinal - 1
	}
}

// verify returns a position as it is if it fits the log. After a restore from a backup, or a crash
// that lost messages at QoS 0, its ordinal may belong to a later message. What followed it in the
// log is lost with it, so verify seeks the first message of a later time. The reader gets a message
// twice only if that was out of order, and skips none.
func (p *partition) verify(pos Position) (Position, error) {
	newest := p.log.Size().Newest
	last, found, err := p.first(store.Span{After: p.floor.Load(), To: pos.Ordinal, Reverse: true})
	fits := pos.Ordinal <= newest
	switch {
	case err != nil:
		return pos, err
	case !found:
	case last.Ordinal == pos.Ordinal:
		fits = last.Message.Accepted == pos.Accepted
	default: // The message is trimmed, and an older one is not.
		fits = fits && last.Message.Accepted <= pos.Accepted+clusterSkew
	}
	if fits {
		return pos, nil
	}
	return p.seekTime(p.dates().Of(pos.Accepted)+1, min(pos.Began, newest))
}
