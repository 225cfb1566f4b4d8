package cluster

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Changes returns the way for requests that change something and that any broker takes. Each is
// sent once, to a broker that has just answered.
func (r *Reader) Changes() kmsg.Requestor { return once{r} }

// ConfirmDone takes what one broker has told, before a change. If isDone finds nothing left to change in that, the
// broker may be behind the controller. So ConfirmDone then asks all brokers with read, and returns an answer that still
// needs the change, if one has it. Otherwise it returns told. A broker that does not answer is left out.
//
// The other answer may be the older one. So the change must do no harm if it is made twice.
func ConfirmDone[T any](ctx context.Context, r *Reader, told T, read func(context.Context, kmsg.Requestor) (T, error), isDone func(T) bool) T {
	if !isDone(told) {
		return told
	}
	brokers, err := r.candidates(ctx)
	if err != nil || len(brokers) == 1 {
		return told
	}
	answers := Each(brokers, func(broker int32) answer[T] {
		value, err := read(ctx, r.Conn(broker))
		return answer[T]{value: value, err: err}
	})
	for _, other := range answers {
		if other.err == nil && !isDone(other.value) {
			return other.value
		}
	}
	return told
}
