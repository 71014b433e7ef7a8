package sink

import "github.com/uniomq/unio/internal/lib/lazyregexp"

// KafkaTopic is the pattern of the names of Kafka's topics, for actions and sources.
var KafkaTopic = lazyregexp.New(`^[\w.-]{1,249}$`)
