package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Exit codes. An inconclusive check must never return 0.
const (
	ExitPass         = 0
	ExitError        = 1 // the tool failed
	ExitFinding      = 2 // the check was done and found a problem
	ExitInconclusive = 3
	ExitRefused      = 4 // the tool did not do it, to avoid harm
)

// Error is an error with an exit code and a hint on how to fix it.
type Error struct {
	Code    int
	Message string
	Hint    string // how to fix it, or ""
	Cause   error
	// MoreHints follow Hint, if there are several things to fix.
	MoreHints []string
}

// Error implements error. It returns the message without the hint.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the cause, if any.
func (e *Error) Unwrap() error { return e.Cause }

// Fix sets the hint.
func (e *Error) Fix(format string, args ...any) *Error {
	e.Hint = fmt.Sprintf(format, args...)
	return e
}

func newError(code int, format string, args []any) *Error {
	names := asNames(args)
	for i, arg := range args {
		if _, ok := arg.(error); ok { // for %w, and because it may have several lines
			names[i] = arg
		}
	}
	err := fmt.Errorf(format, names...)
	return &Error{Code: code, Message: err.Error(), Cause: errors.Unwrap(err)}
}

// Failed returns an error of the tool or the cluster.
func Failed(format string, args ...any) *Error { return newError(ExitError, format, args) }

// Usage returns an error for a wrong command line.
func Usage(format string, args ...any) *Error { return newError(ExitError, format, args) }

// Finding returns an error for a check that found a problem.
func Finding(format string, args ...any) *Error { return newError(ExitFinding, format, args) }

// Inconclusive returns an error for a check that could not decide.
func Inconclusive(format string, args ...any) *Error {
	return newError(ExitInconclusive, format, args)
}

// Refused returns an error for something that the tool does not do, to avoid harm.
func Refused(format string, args ...any) *Error { return newError(ExitRefused, format, args) }

// ErrSaid is the cause of an error that is not reported, because another program has said what is wrong.
var ErrSaid = errors.New("the command has failed")

// Exit returns an error that only sets the exit code.
func Exit(code int) *Error { return &Error{Code: code, Message: ErrSaid.Error(), Cause: ErrSaid} }

// Code returns the exit code for err.
func Code(err error) int {
	var e *Error
	switch {
	case err == nil:
		return ExitPass
	case errors.As(err, &e):
		return e.Code
	}
	return ExitError
}

// Report writes err and its hint to Err.
func (a *App) Report(err error) {
	var e *Error
	first, rest, _ := strings.Cut(err.Error(), "\n")
	a.Note("tidemark: %s", first)
	for line := range strings.Lines(rest) { // indented, so that none passes for a line of its own
		a.Note("  %s", strings.TrimSpace(line))
	}
	if errors.As(err, &e) && e.Hint != "" {
		a.Note("fix: %s", e.Hint)
		for _, hint := range e.MoreHints {
			a.Note("fix: %s", hint)
		}
	}
}

// NoPartition returns an error for a partition that a topic with have partitions does not
// have.
func NoPartition(topic string, partition int32, have int) *Error {
	return Failed("topic %s has no partition %d", topic, partition).Fix("it has %s: 0 to %d", words.Of(have, "partition"), have-1)
}

// hints tells how to fix errors that a cluster returns.
var hints = map[*kerr.Error]string{
	kerr.UnknownTopicOrPartition:    "see \"tidemark topic list\", or create it with \"tidemark topic create NAME\"",
	kerr.UnknownTopicID:             "the topic was deleted meanwhile; see \"tidemark topic list\"",
	kerr.TopicAlreadyExists:         "use \"tidemark topic describe\" to see it, or pass --if-not-exists",
	kerr.InvalidReplicationFactor:   "the cluster has fewer brokers than that; see \"tidemark cluster describe\"",
	kerr.NotEnoughReplicas:          "fewer replicas are in sync than min.insync.replicas asks for, or the topic is a mirror in a cut-over; see \"tidemark topic describe\"",
	kerr.TopicAuthorizationFailed:   "ask for the right to do this on the topic; \"tidemark acl why\" tells which",
	kerr.MessageTooLarge:            "raise max.message.bytes of the topic with \"tidemark topic alter NAME --set max.message.bytes=N\", or send smaller records",
	kerr.OffsetOutOfRange:           "see \"tidemark offsets TOPIC\" for what is there",
	kerr.KafkaStorageError:          "the broker's disk failed or is full, or the bucket of a tiered topic cannot be read; see \"tidemark cluster describe\"",
	kerr.UnsupportedVersion:         "the cluster is too old for this command",
	kerr.TopicDeletionDisabled:      "set delete.topic.enable=true on the brokers",
	kerr.InvalidPartitions:          "a topic has at least 1 partition, and partitions can only be added; see \"tidemark topic describe\"",
	kerr.InvalidConfig:              "see the names and values with \"tidemark config describe --all --docs\" and --topic, --broker, --cluster or --group",
	kerr.InvalidTopicException:      "a name has letters, digits, dots, underscores and dashes, at most 249, is not . or .., and must not collide with that of another topic",
	kerr.RequestTimedOut:            "the cluster is up but did not finish in time; look at its log, or whether a disk is full",
	kerr.LeaderNotAvailable:         "the partition has no leader; try again, and see \"tidemark cluster describe\" if that lasts",
	kerr.GroupIDNotFound:            "see \"tidemark group list\"",
	kerr.TransactionalIDNotFound:    "see \"tidemark txn list --ids\"",
	kerr.GroupAuthorizationFailed:   "ask for the right to do this on the group; \"tidemark acl why\" tells which",
	kerr.CoordinatorNotAvailable:    "the coordinator's partition has no leader; try again, and see \"tidemark cluster describe\" if that lasts",
	kerr.ClusterAuthorizationFailed: "ask for the right to do this on the cluster, or as a producer for --produce on the topic; \"tidemark acl why\" tells which",
}

// dialError returns the failed connection attempt that caused err, or nil.
func dialError(err error) error {
	var shards *kadm.ShardErrors
	if errors.As(err, &shards) && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err
	}
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		return op
	}
	return nil
}

// From turns an error of internal/ops into one for the user.
func From(err error) *Error {
	var tried *cluster.Error
	if !errors.As(err, &tried) {
		return Failed("%w", err)
	}
	e := Explain(tried.Err, tried.Message, "%s", tried.What)
	if tried.Fix != "" {
		e.Hint = tried.Fix
	}
	return e
}

// ExplainWrapped is Explain for work that asks the cluster about several things. It keeps the words with which an error
// of Kafka was wrapped, because only they tell which topic the error is about.
func ExplainWrapped(err error, what string) *Error {
	if ke, ok := errors.AsType[*kerr.Error](err); ok {
		if wrapping, wrapped := strings.CutSuffix(err.Error(), ": "+ke.Error()); wrapped {
			what += ": " + wrapping
		}
	}
	return Explain(err, "", "%s", what)
}

// Explain turns an error of the cluster into one for the user. It contains what was
// tried, the name of the error in Kafka, the message of the cluster, and a hint.
func Explain(err error, message string, format string, args ...any) *Error {
	what := fmt.Sprintf(format, args...)
	if errors.Is(err, context.DeadlineExceeded) {
		return Failed("%s: no answer in time", what).Fix("look whether the cluster is up with \"tidemark cluster describe\", or give it longer with --timeout")
	}
	if failed := dialError(err); failed != nil {
		return Failed("%s: the cluster names a broker that is out of reach: %v", what, failed).
			Fix("brokers tell clients where they are: set advertised.listeners there to an address that is reached from here, or look whether that broker is up")
	}
	var auth *kadm.AuthError
	if errors.As(err, &auth) {
		err = auth.Err
	}
	var ke *kerr.Error
	if !errors.As(err, &ke) {
		return Failed("%s: %w", what, err)
	}
	text := ke.Message
	if message != "" {
		text += ": " + message
	} else if ke.Description != "" {
		text += ": " + strings.TrimSuffix(ke.Description, ".")
	}
	e := Failed("%s: %s", what, text)
	e.Cause = ke
	if ke.Code == kerr.InvalidConfig.Code && strings.Contains(message, `"tidemark `) { // the broker has named the remedy
		return e
	}
	if ke.Code == kerr.InvalidConfig.Code && strings.Contains(message, "needs remote.log.storage.url") {
		return e.Fix("put remote.log.storage.url into the configuration file of every node, and restart them; see docs/operations/tiered.md")
	}
	if ke.Code == kerr.ClusterAuthorizationFailed.Code && strings.Contains(message, "only super users") {
		return e.Fix("log in as a user who is named in super.users of the nodes; no ACL allows this")
	}
	for k, hint := range hints {
		if ke.Code == k.Code {
			e.Hint = hint
		}
	}
	return e
}
