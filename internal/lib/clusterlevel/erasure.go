package clusterlevel

// Erasure is the level from which messages may be erased from streams. Earlier releases would drop
// the record of an erasure, and call the stream complete.
const Erasure = 8
