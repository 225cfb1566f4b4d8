package main

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"os"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/tidemark-io/tidemark/bench/internal/queuework"
)

// quiet is how long a worker waits for the rest of its batch, and for its first message.
const quiet, quietAtFirst = 50 * time.Millisecond, 100 * time.Millisecond

// fill replaces a quorum queue by one with numbered messages.
func fill(url, name string, messages int, body []byte) error {
	conn, ch, err := open(url)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := ch.QueueDelete(name, false, false, false); err != nil {
		return err
	}
	_, err = publish(ch, name, "quorum", messages, body)
	return err
}

// workOn runs a queuework.Plan, and prints its result.
func workOn(url, name, plan string) error {
	var p queuework.Plan
	if err := json.Unmarshal([]byte(plan), &p); err != nil {
		return err
	}
	result, err := runPlan(url, name, p)
	if err != nil && result.Accepted == 0 { // after a kill, the queue of RabbitMQ 3.10 may crash once at its first delivery
		result, err = runPlan(url, name, p)
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

func runPlan(url, name string, p queuework.Plan) (queuework.Result, error) {
	if err := awaitBacklog(url, name); err != nil {
		return queuework.Result{}, err
	}
	return queuework.Run(p, func(int) (queuework.Worker, error) {
		conn, ch, err := open(url)
		if err == nil {
			err = ch.Qos(p.Batch, 0, false)
		}
		return &worker{conn: conn, ch: ch, queue: name, batch: p.Batch, timer: time.NewTimer(0)}, err
	})
}

// awaitBacklog waits until a queue has messages. After a restart, the node takes connections before that.
func awaitBacklog(url, name string) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		var q amqp091.Queue
		conn, ch, err := open(url)
		if err == nil {
			q, err = ch.QueueDeclarePassive(name, true, false, false, false, nil)
			_ = conn.Close()
		}
		if q.Messages > 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return errors.Join(errors.New("the queue has no messages"), err)
		}
	}
}

// worker has one batch at a time. AMQP confirms no acknowledgement, but a quorum queue sends the next messages
// only when it has committed that.
type worker struct {
	conn  *amqp091.Connection
	ch    *amqp091.Channel
	queue string
	batch int
	in    <-chan amqp091.Delivery
	// tag is that of the last message that is held, or 0.
	tag   uint64
	timer *time.Timer
}

// Next implements queuework.Worker.
func (w *worker) Next(into []int64) (_ []int64, err error) {
	if w.in == nil {
		w.in, err = w.ch.Consume(w.queue, "", false, false, false, false, nil)
	} else if w.tag != 0 {
		err = w.ch.Ack(w.tag, true)
	}
	w.tag = 0
	for wait := quietAtFirst; err == nil && len(into) < w.batch; wait = quiet {
		d, ok, timedOut := w.receive(wait)
		switch {
		case timedOut:
			return into, nil
		case !ok:
			return nil, errors.New("the consumer was closed")
		}
		into, w.tag = append(into, int64(binary.BigEndian.Uint64(d.Body))), d.DeliveryTag
	}
	return into, err
}

func (w *worker) receive(wait time.Duration) (d amqp091.Delivery, ok, timedOut bool) {
	w.timer.Reset(wait)
	select {
	case d, ok = <-w.in:
		return d, ok, false
	case <-w.timer.C:
		return d, false, true
	}
}

// Close implements queuework.Worker.
func (w *worker) Close() { _ = w.conn.Close() }
