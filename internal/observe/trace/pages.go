package trace

import (
	"encoding/binary"
	"sort"
	"sync/atomic"
)

// memory is what all traces together may use.
type memory struct{ limit, used atomic.Int64 }

// take takes n bytes, and reports whether there were as many.
func (m *memory) take(n int) bool {
	if m.used.Add(int64(n)) <= m.limit.Load() {
		return true
	}
	m.used.Add(-int64(n))
	return false
}

// pageSize is the size in bytes of a page. A larger record gets a page of its own.
const pageSize = 64 << 10

// pages hold records one after the other. Records are only added, and never moved or changed. So a
// reader can use a page without a lock after it has got the slice.
type pages struct {
	all   []page
	used  int64  // bytes of all records
	held  int    // bytes that were taken from memory
	count uint64 // number of records
}

type page struct {
	first uint64 // number of the first record; the first record of a trace has the number 1
	data  []byte
}

// lengthSize is the size of a record's length, which is in front of the record.
const lengthSize = 4

// add appends a record that consists of two pieces. It returns false if there is no memory.
func (p *pages) add(m *memory, head, body []byte) bool {
	size := lengthSize + len(head) + len(body)
	last := len(p.all) - 1
	if last < 0 || len(p.all[last].data)+size > cap(p.all[last].data) {
		room := max(pageSize, size)
		if !p.hold(m, room) {
			return false
		}
		last++
		p.all = append(p.all, page{first: p.count + 1, data: make([]byte, 0, room)})
	}
	data := binary.LittleEndian.AppendUint32(p.all[last].data, uint32(size-lengthSize))
	p.all[last].data = append(append(data, head...), body...)
	p.used += int64(size)
	p.count++
	return true
}

// hold takes n bytes of memory, and reports whether there were as many.
func (p *pages) hold(m *memory, n int) bool {
	if !m.take(n) {
		return false
	}
	p.held += n
	return true
}

// cursor is a place between two records.
type cursor struct {
	next uint64 // number of the next record
	page int    // the next record is in this page, or will be in a later one
	at   int    // offset in this page
}

// seek returns the place before the record with the given number, or after the last record.
func (p *pages) seek(number uint64) cursor {
	number = min(max(number, 1), p.count+1)
	i := sort.Search(len(p.all), func(i int) bool { return p.all[i].first > number })
	if i == 0 {
		return cursor{next: 1}
	}
	c := cursor{next: p.all[i-1].first, page: i - 1}
	for data := p.all[i-1].data; c.next < number; c.next++ {
		_, n := cut(data[c.at:])
		c.at += n
	}
	return c
}

// rest returns the records of one page that follow c. It returns nil if there are none. c then
// stands before the first of them.
func (p *pages) rest(c *cursor) []byte {
	for ; c.page < len(p.all); c.page, c.at = c.page+1, 0 {
		if data := p.all[c.page].data; c.at < len(data) {
			return data[c.at:]
		}
		if c.page == len(p.all)-1 {
			break // more records may come
		}
	}
	return nil
}

// cut returns the first record of data, and the number of bytes that it takes.
func cut(data []byte) (record []byte, n int) {
	n = lengthSize + int(binary.LittleEndian.Uint32(data))
	return data[lengthSize:n:n], n
}
