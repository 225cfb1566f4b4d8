package machine

// Direct returns the same objects in a bucket that answers in no time, and has no troubles. So a check can read many of
// them in one instant.
func (b *Bucket) Direct() *Bucket {
	return &Bucket{lab: b.lab, objects: b.objects, server: b.server, isDirect: true}
}
