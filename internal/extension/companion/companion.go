package companion

import (
	"hash/crc32"
	"strings"
)

// It is a suffix, so that a prefixed ACL for a group covers its companion.
const suffix = ".tidemark-reports"

// Of returns the name of a group's companion.
func Of(group string) string { return group + suffix }

// Is reports whether a group is the companion of another.
func Is(name string) bool { return strings.HasSuffix(name, suffix) }

// GroupOf returns the group that a companion reports on.
func GroupOf(name string) (group string, isCompanion bool) { return strings.CutSuffix(name, suffix) }

// MemberHash returns the number by which a report names the member that wrote it. It is 0 only for the empty id, which
// a consumer has that joins no group.
func MemberHash(memberID string) uint32 {
	if memberID == "" {
		return 0
	}
	return max(1, crc32.ChecksumIEEE([]byte(memberID)))
}
