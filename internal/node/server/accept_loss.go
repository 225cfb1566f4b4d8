package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/dryrun"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// FindLoss says what a stopped node would give up to start. Like Check, it has no rules of its own and changes nothing:
// it tries the start in memory, with the loss announced in one set of directories after the other. It returns the error
// of the start if no such announcement helps.
func FindLoss(ctx context.Context, cfg config.ServerConfig) (lossreport.Refusal, error) {
	_, refused := tryStart(ctx, cfg, nil)
	if !errors.Is(refused, log.ErrContradictsRecord) {
		return lossreport.Refusal{}, refused
	}
	needed := cfg.DataDirs
	logs, err := tryStart(ctx, cfg, needed)
	if err != nil {
		return lossreport.Refusal{}, err
	}
	for _, dir := range cfg.DataDirs {
		others := slices.DeleteFunc(slices.Clone(needed), func(d string) bool { return d == dir })
		if _, err := tryStart(ctx, cfg, others); err == nil {
			needed = others
		}
	}
	logs = slices.DeleteFunc(logs, func(l lossreport.StoppedLog) bool { return !slices.Contains(needed, l.Directory) })
	slices.SortFunc(logs, func(a, b lossreport.StoppedLog) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return lossreport.Refusal{Cause: refused.Error(), Directories: needed, Logs: logs}, nil
}

// AcceptLoss lets the next start go on without the records that the directories of a Refusal have lost.
func AcceptLoss(r lossreport.Refusal) error { return announceLoss(vfs.OS(), r.Directories) }

func announceLoss(fsys vfs.FS, dirs []string) error {
	for _, dir := range dirs {
		if err := log.AnnounceLoss(fsys, dir); err != nil {
			return err
		}
	}
	return nil
}

// tryStart returns the logs that a start would open if a loss were announced in some directories.
func tryStart(ctx context.Context, cfg config.ServerConfig, announced []string) (logs []lossreport.StoppedLog, err error) {
	dry := &dryRun{fs: dryrun.New()}
	if err := announceLoss(dry.fs, announced); err != nil {
		return nil, err
	}
	s := newServer(cfg, Options{Logger: slog.New(slog.DiscardHandler), fs: dry.fs})
	s.dryRun = dry
	defer s.runStops(true) // it ends the goroutines; what the parts write goes to memory
	err = s.tryLocalSteps(ctx)
	if inUse := dry.fs.InUse(); len(inUse) > 0 {
		return nil, fmt.Errorf("%w: a running process has %s open; stop the node first", config.ErrRefused, strings.Join(inUse, " and "))
	}
	if err != nil || s.broker == nil {
		return nil, err
	}
	for _, l := range s.broker.logs.All() {
		tp := l.TopicPartition()
		logs = append(logs, lossreport.StoppedLog{Topic: tp.Topic, Partition: tp.Partition, Directory: l.Dir().Path, End: l.LogEndOffset()})
	}
	return logs, nil
}
