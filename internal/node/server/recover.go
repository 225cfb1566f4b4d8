package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/handlers"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// The lost voters may have given out more than the survivor knows, and brokers have it in their logs. A recovery skips
// this much, so that no producer id and no epoch of a partition is used twice.
const (
	skippedProducerIDs     = 1_000_000_000
	skippedLeaderEpochs    = 100_000
	skippedPartitionEpochs = 1_000_000
)

// Recover makes a stopped controller the only voter of its cluster, if confirm agrees after it has seen what the node
// has. It refuses while another node of the cluster runs.
func Recover(ctx context.Context, cfg config.ServerConfig, confirm func(config.Recovery) error) (config.Recovery, error) {
	return newServer(cfg, Options{}).recover(ctx, confirm)
}

func (s *base) recover(ctx context.Context, confirm func(config.Recovery) error) (r config.Recovery, err error) {
	if !s.cfg.IsController {
		return r, fmt.Errorf("%w: this node is only a broker; to recover from its log, give it the role controller and a controller listener", config.ErrRefused)
	}
	if formatted, err := quorum.IsFormatted(s.fs, s.cfg.MetadataDir); err != nil || !formatted {
		return r, errors.Join(err, fmt.Errorf("%w: %s has no metadata log; run this on a node that has kept its disk", config.ErrRefused, s.cfg.MetadataDir))
	}
	err = s.lockDirectories(s.directoryOptions("", false), func() error {
		o := s.quorumOptions()
		o.Endpoints = s.cfg.ControllerAdvertised
		log, err := quorum.OpenStopped(o)
		if err != nil {
			return err
		}
		r, err = s.recoverFrom(ctx, log, confirm)
		return err
	})
	return r, err
}

func (s *base) recoverFrom(ctx context.Context, log *quorum.Stopped, confirm func(config.Recovery) error) (config.Recovery, error) {
	im, err := replayStopped(log)
	if err != nil {
		return config.Recovery{}, err
	}
	r := config.Recovery{
		ClusterID: s.dirs.ClusterID, NodeID: s.cfg.NodeID, Epoch: log.Epoch, EndOffset: log.EndOffset, WrittenAt: time.UnixMilli(log.TimestampMs).UTC(),
		Incomplete: log.Incomplete, Topics: im.Topics.Len(), Dropped: []int32{}, SalvagedBatches: log.Salvaged, Held: []config.HeldSetting{},
	}
	if log.Incomplete {
		if im, r.Held, err = holdCleanup(im, s.cfg.Node); err != nil {
			return r, err
		}
	}
	isVoter := false
	for _, v := range log.Voters {
		if v.NodeID != s.cfg.NodeID {
			r.Dropped = append(r.Dropped, v.NodeID)
		}
		isVoter = isVoter || v.NodeID == s.cfg.NodeID && v.DirectoryID == s.metadataDir().ID
	}
	r.Stranded = append([]string{}, handlers.OnlyOn(im, r.Dropped)...)
	if r.Needed = len(r.Dropped) > 0 || !isVoter || r.Incomplete || log.Refusal != nil; !r.Needed {
		return r, nil
	}
	if running := s.runningNodes(ctx, log.Voters, im); len(running) > 0 {
		return r, fmt.Errorf("%w: other nodes still run, at %s. Stop them all first: voters could go on as a second cluster, "+
			"and a broker would delete the topics that this log lacks", config.ErrRefused, strings.Join(running, ", "))
	}
	if err := confirm(r); err != nil {
		return r, err
	}
	if err := ctx.Err(); err != nil { // after an interrupt, every node has looked stopped
		return r, err
	}
	if err := log.Refound(recovered(im, r.Dropped)); err != nil {
		return r, err
	}
	r.Done = true
	return r, nil
}

// replayStopped returns the metadata at the end of a log.
func replayStopped(log *quorum.Stopped) (*image.Image, error) {
	im, err := log.Image()
	switch {
	case err != nil || im.Features.Has(image.FeatureMetadataVersion):
		return im, err
	case log.EndOffset == 0:
		return nil, fmt.Errorf("%w: the metadata log of this node is empty; run this on a node that has kept its disk", config.ErrRefused)
	}
	return nil, fmt.Errorf("%w: the metadata log of this node ends before the cluster's first records", config.ErrRefused)
}

// runningNodes returns the addresses of other nodes at which something listens.
func (s *base) runningNodes(ctx context.Context, voters []quorum.Voter, im *image.Image) []string {
	addresses := map[string]bool{}
	for _, v := range voters {
		addresses[v.Address()] = v.NodeID != s.cfg.NodeID
	}
	for b := range im.Cluster.All() {
		addresses[s.brokerAddress(b)] = b.ID != s.cfg.NodeID
	}
	for _, c := range s.cfg.Listed {
		addresses[c.Address] = !c.Own
	}
	all := slices.DeleteFunc(slices.Sorted(maps.Keys(addresses)), func(a string) bool { return a == "" || !addresses[a] })
	var probes sync.WaitGroup
	for i, address := range all {
		probes.Go(func() {
			if c, err := (&net.Dialer{Timeout: questionTimeout}).DialContext(ctx, "tcp", address); err == nil {
				_ = c.Close()
			} else {
				all[i] = ""
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(all, func(a string) bool { return a == "" })
}

// recovered returns the records of an image in which no broker runs, and producer ids and epochs are far ahead. If the
// lost brokers still counted as alive, each survivor would leave the in-sync replicas to them when it registers.
func recovered(im *image.Image, lost []int32) func(yield func(recordschema.MetadataRecord) bool) {
	ahead := *im
	ahead.ProducerIDs.Next = max(im.ProducerIDs.Next, 0) + skippedProducerIDs
	return func(yield func(recordschema.MetadataRecord) bool) {
		image.WriteRecords(&ahead, func(r recordschema.MetadataRecord) bool {
			switch r := r.(type) {
			case *recordschema.RegisterBrokerRecord:
				r.Fenced, r.InControlledShutdown = true, false
			case *recordschema.PartitionRecord:
				r.LeaderEpoch += skippedLeaderEpochs
				r.PartitionEpoch += skippedPartitionEpochs
				awaitLeader(r, im.Features.ELREnabled(), lost)
			}
			return yield(r)
		})
	}
}

// awaitLeader lets the first in-sync replica that returns lead a partition. Without eligible leader replicas
// (KIP-966), the last one in the list is elected, so that must be none of the lost.
func awaitLeader(p *recordschema.PartitionRecord, elr bool, lost []int32) {
	left := slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return slices.Contains(lost, id) })
	switch {
	case elr && len(p.ISR) > 0:
		p.EligibleLeaderReplicas, p.ISR = slices.Sorted(slices.Values(slices.Concat(p.ISR, p.EligibleLeaderReplicas))), []int32{}
		if p.Leader != recordschema.NoLeader {
			p.LastKnownElr = []int32{p.Leader}
		}
	case len(left) > 0:
		p.ISR = left
	}
	p.Leader = recordschema.NoLeader
}
