package server

import "github.com/tidemark-io/tidemark/internal/node/handlers"

// countOpenLosses returns false until the node has the acknowledgements that were given while it was down.
func (s *base) countOpenLosses() (open int, ok bool) {
	im := s.loader.Image()
	acknowledged := handlers.AcknowledgedLosses(im)
	for _, loss := range s.history.Losses() {
		if loss.IsOpenLoss(acknowledged) {
			open++
		}
	}
	return open, s.isRegisteredIn(im)
}
