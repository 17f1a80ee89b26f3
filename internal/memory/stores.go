package memory

const (
	// MaxLogMemTable bounds a memtable of the log store. A larger one would only need larger files for its write-ahead log.
	MaxLogMemTable = 16 << 20
	// maxMemTable is how much a log grows between two snapshots. Each of them flushes the state store.
	maxMemTable = 64 << 20
	// A node gets one open table and one compaction for so much of its budget. A compaction holds a block of
	// each table that it merges, and a block may be a whole payload.
	budgetPerFile       = 64 << 10
	budgetPerCompaction = 512 << 20
	maxOpenFiles        = 1 << 18
	maxCompactions      = 8
)

// Stores is what the two stores of a node may use.
type Stores struct {
	// CacheBytes and OpenFiles are for both together.
	CacheBytes int64
	OpenFiles  int
	// MemTableBytes and Compactions are for the state store.
	MemTableBytes int64
	Compactions   int
}

// Stores fits the stores to a machine. files is the result of [MaxFiles].
func (b Budget) Stores(cores int, files uint64) Stores {
	total := max(b.Total, Minimum)
	// Each store has two memtables. The cache gets what they leave.
	log := min(b.MemTables/4, MaxLogMemTable)
	state := min(b.MemTables/2-log, maxMemTable)
	open := uint64(min(total/budgetPerFile, maxOpenFiles))
	if files > 0 {
		open = min(open, files/4) // clients may take half
	}
	return Stores{
		CacheBytes:    b.BlockCache + b.MemTables - 2*(log+state),
		OpenFiles:     int(open),
		MemTableBytes: state,
		Compactions:   int(max(1, min(int64(cores/2+1), total/budgetPerCompaction, maxCompactions))),
	}
}
