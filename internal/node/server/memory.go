package server

import (
	"cmp"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// This file hands the parts of config.Memory to the budgets. Without a limit they are 0, which means the usual default.

// scarceSlowLook is network.Options.SlowLook with little memory. Waiting for memory is usual then, so a hiccup of a
// client, or of the node itself, must not cost a connection.
const scarceSlowLook = 10 * time.Second

// requestMemoryBytes returns the memory for all requests of one network.Server.
func (s *base) requestMemoryBytes() int64 {
	set := max(0, s.cfg.Network.QueuedMaxRequestBytes)
	return cmp.Or(set, min(s.cfg.Memory.RequestBytes, network.DefaultRequestMemoryBytes), network.DefaultRequestMemoryBytes)
}

func (s *base) budgetNetwork(o *network.Options) {
	m := s.cfg.Memory
	o.RequestMemoryBytes = s.requestMemoryBytes()
	o.MaxDecodedBytes = m.DecodedRequestBytes
	o.ResponseMemoryBytes = min(m.ResponseBytes, network.DefaultResponseMemoryBytes)
	o.LoginMemoryBytes = min(m.LoginBytes, network.DefaultLoginMemoryBytes)
	// One connection gets a quarter at most, as with the usual defaults.
	o.ConnRequestBytes = int(min(m.RequestBytes/4, network.DefaultConnRequestBytes))
	o.ConnResponseBytes = int(min(m.ResponseBytes/4, network.DefaultConnResponseBytes))
	if o.RequestMemoryBytes < network.DefaultRequestMemoryBytes && m.LimitBytes > 0 {
		o.SlowLook = scarceSlowLook
	}
	if m.ReceiveBufferBytes > 0 {
		o.ReceiveBufferBytes, o.FixReceiveBuffer = m.ReceiveBufferBytes, true
	}
}

// logBudgets returns the limits of the memory that appends take.
func (b *brokerRole) logBudgets() log.Budgets {
	budgets := log.Budgets{Memory: b.cfg.Memory, Node: b.memory, DiskShares: map[string]log.DiskShare{}}
	for dir, share := range b.fs.Shares(b.cfg.DataDirs, b.requestMemoryBytes()) {
		budgets.DiskShares[dir] = share
	}
	return budgets
}

// memoryInWords is the banner's row about a limit.
func memoryInWords(m config.Memory) string {
	return fmt.Sprintf("%s (%s)", words.Bytes(m.LimitBytes), m.Origin)
}
