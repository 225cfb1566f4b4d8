package tlsconf

import (
	"encoding/asn1"
	"errors"
)

// Bouncy Castle and NSS write PKCS12 in BER: lengths may be left open, and a string of bytes may come in pieces.
// Java and OpenSSL read that. encoding/asn1 reads only DER, so this file converts.

// maxBERDepth is far more than a key store needs.
const maxBERDepth = 32

var errNotBER = errors.New("is not ASN.1")

// unmarshal parses the first value of ber into a structure of encoding/asn1.
func unmarshal[T any](ber []byte, into *T) error {
	v, _, err := readBER(ber, 0)
	if err != nil {
		return err
	}
	der, err := asn1.Marshal(v)
	if err == nil {
		_, err = asn1.Unmarshal(der, into)
	}
	return err
}

// readBER returns the first value of b, with its content in DER, and what follows it.
func readBER(b []byte, depth int) (v asn1.RawValue, rest []byte, err error) {
	const longTag, openLength = 0x1f, 0x80
	if len(b) < 2 || b[0]&longTag == longTag || depth > maxBERDepth {
		return v, nil, errNotBER
	}
	v = asn1.RawValue{Class: int(b[0] >> 6), IsCompound: b[0]&0x20 != 0, Tag: int(b[0] & longTag)}
	open := b[1] == openLength && v.IsCompound
	content := b[2:]
	if !open {
		if content, rest, err = cutContent(b[1:]); err != nil {
			return v, nil, err
		}
	}
	if !v.IsCompound {
		v.Bytes = content
		return v, rest, nil
	}
	inPieces := v.Class == asn1.ClassUniversal && v.Tag == asn1.TagOctetString
	v.IsCompound = !inPieces
	for open || len(content) > 0 {
		if open && len(content) >= 2 && content[0] == 0 && content[1] == 0 {
			return v, content[2:], nil
		}
		var part asn1.RawValue
		if part, content, err = readBER(content, depth+1); err != nil {
			return v, nil, err
		}
		der := part.Bytes
		if !inPieces {
			if der, err = asn1.Marshal(part); err != nil {
				return v, nil, err
			}
		}
		v.Bytes = append(v.Bytes, der...)
	}
	return v, rest, nil
}

// cutContent reads a length, and returns that many bytes and the rest.
func cutContent(b []byte) (content, rest []byte, err error) {
	length := uint64(b[0])
	b = b[1:]
	if length >= 0x80 {
		digits := int(length - 0x80)
		if digits == 0 || digits > 4 || digits > len(b) {
			return nil, nil, errNotBER
		}
		length = 0
		for _, digit := range b[:digits] {
			length = length<<8 | uint64(digit)
		}
		b = b[digits:]
	}
	if length > uint64(len(b)) {
		return nil, nil, errNotBER
	}
	return b[:length], b[length:], nil
}
