package partition

// KeepsInboxAtEnd reports whether the instance would keep the data of all its stored events if it ended now.
func (r *Record) KeepsInboxAtEnd() bool {
	return r.StoredBytes+r.Stored*untakenRowBytes <= maxUntakenBytes
}
