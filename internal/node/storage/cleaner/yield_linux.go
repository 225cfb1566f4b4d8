package cleaner

import "golang.org/x/sys/unix"

// yield lets threads run that wait for this processor. The kernel often wakes the thread of a
// request here, and would keep it waiting until the cleaner's time slice ends. A lower priority
// would help too, but then a busy machine could stop the cleaner while it holds a log's lock.
func yield() { _, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0) }
