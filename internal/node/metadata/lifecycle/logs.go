package lifecycle

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// describeLogs says in a registration whether the logs still have all that was fsynced. A controller that cannot
// read the list of damaged partitions sees a broker that has crashed and may have lost anything.
func (b *Broker) describeLogs(req *kmsg.BrokerRegistrationRequest) {
	if b.opts.RecordedEpoch != nil {
		controller.RecordedEpochTag.Set(&req.UnknownTags, b.opts.RecordedEpoch())
	}
	if b.opts.LostRecords != nil {
		if lost, in := b.opts.LostRecords(); lost {
			var directories []types.UUID
			if b.opts.LostDirectories != nil {
				directories = b.opts.LostDirectories()
			}
			controller.NewDamage(req.PreviousBrokerEpoch, in, directories...).Set(&req.UnknownTags)
			req.PreviousBrokerEpoch = -1
			return
		}
	}
	apis.FlagLogsIntact.Set(&req.UnknownTags)
}
