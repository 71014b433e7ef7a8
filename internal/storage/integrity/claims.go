package integrity

import "encoding/binary"

// LimitSynced changes some chunks of a log so that none says that more than so many bytes of the
// log were synced. Whoever skips a sync that Pebble has asked for must do that to the later chunks.
// Otherwise a hole that a power cut has left would be taken for damage.
func LimitSynced(chunks []byte, synced uint64) {
	for len(chunks) >= syncedHeader {
		kind := int(chunks[6]-1) / positions
		if kind >= len(headers) || headers[kind] != syncedHeader {
			return // This is the padding of a block, the trailer, or an older format.
		}
		end := syncedHeader + int(binary.LittleEndian.Uint16(chunks[4:]))
		if binary.LittleEndian.Uint64(chunks[logHeader:]) > synced {
			binary.LittleEndian.PutUint64(chunks[logHeader:], synced)
			binary.LittleEndian.PutUint32(chunks, checksum(chunks[:end]))
		}
		chunks = chunks[end:]
	}
}
