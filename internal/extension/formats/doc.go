// Package formats lists every record field, tag, file and API that Tidemark adds to Apache
// Kafka's, each with the level of the feature tidemark.version from which it may be written.
//
// Purpose: nodes of two releases run side by side, and the older one can return. An older
// node drops the tags that it does not know from its next snapshot. So whatever must not be
// dropped or overlooked waits for a level that the older node does not support.
//
// Invariants:
//   - Level 0 is what release 0.2.0 writes, and what that release may ignore without harm.
//   - Level 1 has what release 0.2.0 would drop or overlook.
//   - Level 2 has what release 0.3.0 would overlook.
//   - The level of a format never changes once it is released.
//   - internal/tidy checks that the table is complete, and that a function which writes a
//     format above level 0 asks Allows first.
package formats
