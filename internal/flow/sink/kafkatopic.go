package sink

import (
	"regexp"
	"sync"
)

// KafkaTopic returns the pattern of the names of Kafka's topics, for actions and sources.
var KafkaTopic = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[\w.-]{1,249}$`)
})
