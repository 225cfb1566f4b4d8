package cluster

import "github.com/twmb/franz-go/pkg/kmsg"

// Changes returns the way for requests that change something and that any broker takes. Each is
// sent once, to a broker that has just answered.
func (r *Reader) Changes() kmsg.Requestor { return once{r} }
