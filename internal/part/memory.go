package part

// A MemoryUser is something that an operator can name, and about how much memory it holds.
type MemoryUser struct {
	Name  string
	Bytes int64
}
