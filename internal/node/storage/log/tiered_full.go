package log

// DiskIsFull reports whether the log's data directory takes no records, because it is short of space.
func (l *Log) DiskIsFull() bool { return l.home.m.o.Admit(l.home.dir.Path) != nil }
