package server

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/auth/audit"
	"github.com/tidemark-io/tidemark/internal/node/handlers"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
)

// auditTimeout is how long a stop waits for the last lines of the audit log.
const auditTimeout = 2 * time.Second

// openAuditor opens the audit log, and lets the node remember what it denies.
func (s *base) openAuditor(context.Context) (err error) {
	var log *audit.Log
	if c := s.cfg.Audit; c.File != "" && s.dryRun != nil {
		if err := audit.CheckPath(c.File); err != nil {
			return fmt.Errorf("audit.log.file: %w", err)
		}
	} else if c.File != "" {
		o := audit.Options{Path: c.File, MaxBytes: c.MaxBytes, MaxFiles: c.MaxFiles, Node: s.cfg.NodeID, Logger: s.log}
		for _, kind := range c.Events {
			o.Kinds = append(o.Kinds, audit.Kind(kind))
		}
		if log, err = audit.Open(o); err != nil {
			return fmt.Errorf("audit.log.file: %w", err)
		}
		s.onRelease(stopDirectories, infallible(func() {
			ctx, cancel := context.WithTimeout(context.Background(), auditTimeout)
			defer cancel()
			if err := log.Close(ctx); err != nil {
				s.log.Error(err.Error())
			}
		}))
		s.collect(func(m *telemetry.Registry) { m.CollectAudit(log.Counts) })
	}
	s.auditor = handlers.NewAuditor(log)
	s.authorizer.SetAuditSink(s.auditor)
	if s.authorizer.Enforces() {
		s.collect(func(m *telemetry.Registry) { m.CollectAuthorizer(s.auditor.Counts) })
	}
	return nil
}

// followMode returns a publisher that puts authorizer.mode in force. It must get each image before the
// authorizer does, so that the first ACLs apply in the right mode.
func (s *base) followMode() func(*image.Delta, *image.Image) {
	known := false
	return func(d *image.Delta, im *image.Image) {
		for r := range d.ChangedConfigs() {
			known = known && r.Type != image.ResourceBroker
		}
		if known || !s.authorizer.Enforces() {
			return
		}
		known = true
		switch observe := s.cfg.With(im.Configs.Broker(s.cfg.Node)).Authorizer.Observe; {
		case !s.auditor.Observe(observe):
		case observe:
			s.log.Warn(`authorizer.mode is observe: clients may use all topics and groups, whatever the ACLs say; see "tidemark acl propose"`)
		default:
			s.log.Info("authorizer.mode is enforce")
		}
	}
}

// voters lets a broker's handlers ask each controller.
type voters struct{ *base }

// IDs implements handlers.Voters.
func (v voters) IDs() (ids []int32) {
	for _, voter := range v.node.Status().Voters {
		ids = append(ids, voter.NodeID)
	}
	return ids
}

// Try implements handlers.Voters.
func (v voters) Try(ctx context.Context, id int32, req kmsg.Request) (kmsg.Response, error) {
	return v.anyController.Try(ctx, id, req)
}
