package api

import (
	"strings"
	"time"
)

// dateLayouts are the forms of a date, and of a date with a time but no zone.
var dateLayouts = []string{time.DateOnly, "2006-01-02T15:04", "2006-01-02T15:04:05"}

// ParseDate reads a date such as 2026-10-14, which stands for the beginning of that day in a zone.
// A time of day may follow after a T or a space. It reports false for any other text.
func ParseDate(text string, zone *time.Location) (_ time.Time, ok bool) {
	text = strings.Replace(text, " ", "T", 1)
	for _, layout := range dateLayouts {
		at, err := time.ParseInLocation(layout, text, zone)
		if err != nil {
			continue
		}
		// If the clocks skip midnight, package time may choose the last hour of the day before.
		if !strings.HasPrefix(text, at.Format(time.DateOnly)) {
			_, at = at.ZoneBounds()
		}
		return at, true
	}
	return time.Time{}, false
}
