package runtime

import "github.com/tidemark-io/tidemark/internal/protocol/kerrors"

// ClientError maps an error of the log to a code that clients of a coordinator
// understand (CoordinatorOperationExceptionHelper).
func ClientError(err error) error {
	switch kerrors.CodeOf(err) {
	case kerrors.UnknownTopicOrPartition, kerrors.NotEnoughReplicas, kerrors.NotEnoughReplicasAfterAppend, kerrors.RequestTimedOut:
		return kerrors.Wrap(kerrors.CoordinatorNotAvailable, err, "the coordinator's log cannot commit now")
	case kerrors.NotLeaderOrFollower, kerrors.KafkaStorageError:
		return kerrors.Wrap(kerrors.NotCoordinator, err, "this broker cannot write the coordinator's log")
	case kerrors.MessageTooLarge, kerrors.RecordListTooLarge, kerrors.InvalidFetchSize:
		return kerrors.Wrap(kerrors.UnknownServerError, err, "the request's records do not fit one batch; an operator can raise max.message.bytes of the coordinator's internal topic")
	}
	return err
}
