package store

// A Span is a part of a session's queue: the deliveries with ordinals above After, up to To.
type Span struct {
	After, To uint64
	Reverse   bool // The newest delivery comes first.
}

// A SpanReader is a Store that can read any part of a queue. The logs of a broker need one.
type SpanReader interface {
	// ReadSpan appends the first unsettled deliveries of a span to dst, up to cap(dst). It may stop
	// earlier to bound their memory, but appends at least one if the span has any. Only Ordinal
	// and Message are set. Like Peek it changes nothing, and may wait for a disk.
	ReadSpan(ref Ref, s Span, dst []Delivery) ([]Delivery, error)
}
