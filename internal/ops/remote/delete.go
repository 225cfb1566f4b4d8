package remote

import (
	"context"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// MayDelete returns an error unless no topic needs a prefix, or the gaps if that cannot be told. clusterGone is the
// user's word that the prefix's cluster no longer exists.
func MayDelete(p *Prefix, o Owners, clusterGone bool) (cover.Gaps, error) {
	asked := p.Cluster == o.ClusterID
	switch {
	case o.StateOf(p) == InUse:
		return nil, &RefusedError{
			Why: fmt.Sprintf("%s has the records of topic %s", p, o.Topics[p.ID]),
			Fix: "delete the topic, or turn its tiering off; the brokers then remove the prefix a day later",
		}
	case asked:
		return o.Gaps, nil
	case p.marked, clusterGone:
		return nil, nil
	}
	return nil, &RefusedError{
		Why: fmt.Sprintf("cluster %s was not asked whether one of its topics has %s", p.Cluster, p.ID),
		Fix: "choose that cluster with --bootstrap-server or --context; if it no longer exists, add --cluster-gone",
	}
}

// Delete removes a prefix with all its objects. The mark comes first and goes last, so that what an error leaves does
// not pass for a whole topic. Then it can be called again.
func (b *Bucket) Delete(ctx context.Context, p *Prefix) error {
	if !p.marked {
		if err := b.write(ctx, p.folder()+tier.DeletedObject, nil); err != nil {
			return err
		}
	}
	return b.retry(ctx, func() error { return objstore.RemoveFolder(ctx, b.store, p.folder(), tier.DeletedObject) })
}
