package recordschema

import "fmt"

// frameVersion is the version of the frame around every metadata record
// (AbstractApiMessageSerde in Apache Kafka 4.4).
const frameVersion = 1

// MetadataRecord is one record of the __cluster_metadata log. Only pointers to the record
// types of this package implement it.
type MetadataRecord interface {
	// Key returns the record's api key.
	Key() int16
	// Version returns the version that AppendFrame writes, which is the one of
	// metadata.version 30 to 33.
	Version() int16

	walk(c *codec, version int16)
}

// AppendFrame appends r with its frame (frame version, api key, version) to dst and
// returns the extended slice. It writes r.Version().
func AppendFrame(dst []byte, r MetadataRecord) []byte {
	return appendFrame(dst, r, r.Version())
}

// AppendFrameVersion is like AppendFrame, but writes another version. It leaves out the
// fields that the version does not have. Use it to talk to older software, and in tests.
func AppendFrameVersion(dst []byte, r MetadataRecord, version int16) ([]byte, error) {
	if newest := NewestVersion(r.Key()); version < 0 || version > newest {
		return dst, fmt.Errorf("%w: %s has versions 0-%d, not %d", ErrUnsupportedVersion, Name(r), newest, version)
	}
	return appendFrame(dst, r, version), nil
}

func appendFrame(dst []byte, r MetadataRecord, version int16) []byte {
	c := codec{buf: dst}
	c.writeUvarint(frameVersion)
	c.writeUvarint(uint32(r.Key()))
	c.writeUvarint(uint32(version))
	r.walk(&c, version)
	return c.buf
}

// ParseFrame decodes one record with its frame, in any version. Bytes after the record
// are an error. The result does not share memory with b.
func ParseFrame(b []byte) (MetadataRecord, error) {
	r, _, err := ParseFrameVersion(b)
	return r, err
}

// ParseFrameVersion is like ParseFrame, and also returns the version that it read.
func ParseFrameVersion(b []byte) (MetadataRecord, int16, error) {
	c := codec{buf: b, decode: true}
	fv := c.readUvarint()
	key := c.readUvarint()
	version := c.readUvarint()
	if c.err != nil {
		return nil, 0, fmt.Errorf("metadata record frame: %w", c.err)
	}
	if fv != frameVersion {
		return nil, 0, fmt.Errorf("%w: metadata record frame version %d, want %d", ErrUnsupportedVersion, fv, frameVersion)
	}
	r := newRecord(key)
	if r == nil {
		return nil, 0, fmt.Errorf("%w: metadata record key %d (version %d)", ErrUnknownRecord, key, version)
	}
	if newest := infos[key].newest; version > uint32(newest) {
		return nil, 0, fmt.Errorf("%w: %s (key %d) has versions 0-%d, not %d",
			ErrUnsupportedVersion, Name(r), key, newest, version)
	}
	r.walk(&c, int16(version))
	if c.err == nil && len(c.buf) != 0 {
		c.fail("%d bytes left over", len(c.buf))
	}
	if c.err != nil {
		return nil, 0, fmt.Errorf("%s (key %d) version %d: %w", Name(r), key, version, c.err)
	}
	return r, int16(version), nil
}
