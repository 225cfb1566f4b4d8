package quorumcontroller

import (
	"context"

	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
)

// ReplaceDeadBrokers does one round of broker.replace.after.ms, and returns the moves that it has begun or cancelled.
// With an error, those may or may not take effect. The plan is made on the caller's goroutine.
func (s *Shell) ReplaceDeadBrokers(ctx context.Context) ([]controller.Replacement, error) {
	var done []controller.Replacement
	survey, err := Submit(ctx, s, "watch dead brokers", func(c *controller.Core, in Input) controller.Result[*controller.Survey] {
		r := c.WatchDeadBrokers(in.NowMs)
		done = r.Response.Cancelled
		return controller.Result[*controller.Survey]{Records: r.Records, Response: r.Response.Survey}
	})
	if err == nil && survey != nil {
		wave := survey.Plan()
		_, err = Submit(ctx, s, "replace a dead broker", func(c *controller.Core, in Input) controller.Result[[]controller.Replacement] {
			r := c.BeginWave(in.NowMs, wave)
			done = r.Response
			return r
		})
	}
	if ctx.Err() != nil { // the command may still run, and write to done
		return nil, ctx.Err()
	}
	return done, err
}
