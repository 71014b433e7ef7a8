package broker

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// While a delayed message waits, its topic is $CONTROL/delayed/1/N/FLAGS/ADDRESS/TOPIC. No client
// can publish there, also on a node without delayed messages. 1 is the version of this stored
// format. FLAGS are letters, and ADDRESS may be empty.
const (
	waitingTopics  = "$CONTROL/delayed/"
	waitingVersion = "1"
	// maxWaitingHeader is at least the number of bytes in front of TOPIC.
	maxWaitingHeader = 100
)

// waitingHeader is what the topic of a waiting message says besides TOPIC.
type waitingHeader struct {
	seconds int64 // N of $delayed/N/, at least 0
	// address is that of the publisher of a retained message, if a limit needs it.
	address netip.Addr

	retain       bool
	onlyReplaces bool
	fromClient   bool // The rules apply to the publisher.
	ofTenant     bool // The publisher belongs to the tenant of the topic.
	granted      bool // Client.Granted
}

// flagLetters has a letter for each result of flags.
const flagLetters = "roctg"

func (h *waitingHeader) flags() [len(flagLetters)]*bool {
	return [...]*bool{&h.retain, &h.onlyReplaces, &h.fromClient, &h.ofTenant, &h.granted}
}

// topic returns the topic under which a message to target waits.
func (h *waitingHeader) topic(target []byte) []byte {
	name := make([]byte, 0, maxWaitingHeader+len(target))
	name = append(name, waitingTopics+waitingVersion+"/"...)
	name = append(strconv.AppendInt(name, h.seconds, 10), '/')
	for i, isSet := range h.flags() {
		if *isSet {
			name = append(name, flagLetters[i])
		}
	}
	name = append(h.address.AppendTo(append(name, '/')), '/')
	return append(name, target...)
}

// parseWaiting is the reverse of waitingHeader.topic.
func parseWaiting(name string) (h waitingHeader, target string, err error) {
	rest, ok := strings.CutPrefix(name, waitingTopics+waitingVersion+"/")
	levels := strings.SplitN(rest, "/", 4)
	if !ok || len(levels) < 4 || levels[3] == "" {
		return h, "", fmt.Errorf("the topic %.100q is not of version %s", name, waitingVersion)
	}
	h.seconds, err = strconv.ParseInt(levels[0], 10, 64)
	if err != nil {
		return h, "", err
	}
	for i, isSet := range h.flags() {
		*isSet = strings.IndexByte(levels[1], flagLetters[i]) >= 0
	}
	if levels[2] != "" {
		h.address, err = netip.ParseAddr(levels[2])
	}
	return h, levels[3], err
}

// isWaiting reports whether a topic is that of a delayed message in its log.
func isWaiting[S string | []byte](name S) bool {
	return len(name) > len(waitingTopics) && name[0] == '$' &&
		string(name[:len(waitingTopics)]) == waitingTopics
}
