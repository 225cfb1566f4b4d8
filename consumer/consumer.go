package consumer

import "context"

// Handler processes one record and returns what to do with it. Every call has its own
// goroutine. ctx ends at the processing deadline and when the partition is taken away.
type Handler func(ctx context.Context, r Record) Outcome

// Wait blocks until the consumer has ended or ctx ends. It returns nil after a normal
// Close, otherwise the error that ended the consumer.
func (c *Consumer) Wait(ctx context.Context) error {
	select {
	case <-c.ended:
		return c.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Err returns the error that ended the consumer. It is nil while the consumer runs and
// after a normal Close.
func (c *Consumer) Err() error {
	if p := c.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// SetLogCompletion turns the completion line of a partition on or off, also for later
// assignments of that partition.
func (c *Consumer) SetLogCompletion(ctx context.Context, topic string, partition int32, on bool) error {
	return c.onLoop(ctx, func(l *loop) { l.setLogCompletion(topic, partition, on) })
}
