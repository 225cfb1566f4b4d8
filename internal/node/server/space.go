package server

import (
	"context"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
)

// freeSpaceInterval is how often retention runs on a disk that is short of space.
const freeSpaceInterval = time.Second

// keepReserves has a reserve of space kept in each directory that this node has locked.
func (s *base) keepReserves() {
	for _, d := range s.dirs.Dirs {
		s.onRelease(stopDirectories, infallible(s.fs.KeepReserve(d.Path, s.cfg.Disks.ReserveBytes)))
	}
}

// keepFree applies log.dir.min.free.bytes. A directory with only the metadata log has no records to refuse.
func (b *brokerRole) keepFree(c config.DisksConfig) {
	for _, d := range b.dataDirs() {
		b.fs.KeepFree(d.Path, c.MinFreeBytes)
	}
}

// freeSpace hurries the deletions in directories that are short of space, until ctx ends.
func (b *brokerRole) freeSpace(ctx context.Context) {
	for tick, dirs := time.Tick(freeSpaceInterval), b.dataDirs(); ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		for _, d := range dirs {
			if b.fs.Short(d.Path) {
				b.logs.FreeSpace(d.ID)
				b.replicas.HurryTiering(d)
			}
		}
	}
}
