package memory

import "github.com/uniomq/unio/store"

var _ store.SpanReader = (*Store)(nil)

// ReadSpan implements store.SpanReader.
func (s *Store) ReadSpan(
	ref store.Ref, span store.Span, dst []store.Delivery,
) ([]store.Delivery, error) {
	sh := &s.shards[ref%shards]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sess := sh.byRef[ref]
	if sess == nil {
		return dst, nil
	}
	after, to := max(span.After, sess.last-uint64(sess.queue.Len())), min(span.To, sess.last)
	for n := uint64(0); after+n < to && len(dst) < cap(dst); n++ {
		ordinal := after + n + 1
		if span.Reverse {
			ordinal = to - n
		}
		if d := sess.at(ordinal); d != nil {
			dst = append(dst, store.Delivery{Ordinal: ordinal, Message: d.Message})
		}
	}
	return dst, nil
}
