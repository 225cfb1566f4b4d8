package errfs

import "github.com/tidemark-io/tidemark/internal/node/storage/vfs"

// Crash is one possible power cut during a run.
type Crash struct {
	After   Op  // the last operation before the power cut
	Percent int // of the unsynced data that survives
	Seed    uint64
	// Acked is the number of times that run had called acked by then. Everything that run
	// had promised with those calls must be in Left.
	Acked int
	Left  *vfs.Mem
}

// crashSeeds is the number of random choices tried after each operation.
const crashSeeds = 4

// EachCrash runs run on mem and cuts the power after every operation that changes the
// disk. It does so with 0, 50 (several times) and 100 percent of the unsynced data
// surviving, and calls check with each disk that is left. run calls acked whenever it has
// promised that something is durable. EachCrash returns the error of run.
func EachCrash(mem *vfs.Mem, run func(fsys vfs.FS, acked func()) error, check func(Crash)) error {
	n := 0
	fsys := Wrap(mem, Hooks{After: func(op Op, _ error) {
		if !op.Kind.Changes() {
			return
		}
		try := func(percent int, seed uint64) {
			c := Crash{After: op, Percent: percent, Seed: seed, Acked: n}
			c.Left = mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: percent, Seed: seed})
			check(c)
		}
		try(0, 0)
		try(100, 0)
		for seed := range uint64(crashSeeds) {
			try(50, seed^uint64(op.Index)<<8)
		}
	}})
	return run(fsys, func() { n++ })
}
