package netio

import (
	"time"

	"golang.org/x/sys/unix"
)

func sinceArrival(fd uintptr) (age time.Duration, ok bool) {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0, false // It is no TCP socket.
	}
	return time.Duration(info.Last_data_recv) * time.Millisecond, true
}
