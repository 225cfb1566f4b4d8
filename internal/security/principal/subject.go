package principal

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// attribute is one element of a distinguished name. Go's pkix.Name loses their order and their encodings.
type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is a relative distinguished name. The end of its name tells encoding/asn1 that it is a set.
type attributeSET []attribute

// SubjectName returns the subject of a certificate as Java's X500Principal.getName prints it (RFC 2253).
// That is the name in the ACLs of a Kafka cluster. Go prints it in another order and with other keywords.
func SubjectName(cert *x509.Certificate) (string, error) {
	var sets []attributeSET
	if rest, err := asn1.Unmarshal(cert.RawSubject, &sets); err != nil || len(rest) > 0 {
		return "", errors.New("the subject of the certificate is not a distinguished name")
	}
	var parts []string
	for _, set := range slices.Backward(sets) {
		var attributes []string
		for _, a := range set {
			attributes = append(attributes, a.String())
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ","), nil
}

func (a attribute) String() string {
	oid := a.Type.String()
	name := keyword(oid)
	if name == "" {
		return oid + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	text, ok := textOf(a.Value)
	if !ok {
		return name + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	return name + "=" + escape(text)
}

// keyword returns the name that RFC 2253 has for a type, or "". It has none for an email address.
func keyword(oid string) string {
	switch oid {
	case "2.5.4.3":
		return "CN"
	case "2.5.4.6":
		return "C"
	case "2.5.4.7":
		return "L"
	case "2.5.4.8":
		return "ST"
	case "2.5.4.9":
		return "STREET"
	case "2.5.4.10":
		return "O"
	case "2.5.4.11":
		return "OU"
	case "0.9.2342.19200300.100.1.1":
		return "UID"
	case "0.9.2342.19200300.100.1.25":
		return "DC"
	}
	return ""
}

// textOf decodes the kinds of string that Java prints as text. Bytes that are not valid for their kind
// stay bytes, so that two subjects never get one name through a replacement character.
func textOf(v asn1.RawValue) (string, bool) {
	if v.Class != asn1.ClassUniversal || v.IsCompound {
		return "", false
	}
	switch v.Tag {
	case asn1.TagPrintableString, asn1.TagIA5String, asn1.TagGeneralString, asn1.TagUTF8String:
		return string(v.Bytes), utf8.Valid(v.Bytes)
	case asn1.TagT61String:
		runes := make([]rune, len(v.Bytes))
		for i, b := range v.Bytes {
			runes[i] = rune(b)
		}
		return string(runes), true
	case asn1.TagBMPString:
		var units []uint16
		for i := 0; i+1 < len(v.Bytes); i += 2 {
			units = append(units, uint16(v.Bytes[i])<<8|uint16(v.Bytes[i+1]))
		}
		runes := utf16.Decode(units)
		return string(runes), len(v.Bytes)%2 == 0 && !slices.Contains(runes, utf8.RuneError)
	}
	return "", false
}

func escape(text string) string {
	const edge = " \r" // escaped only at the two ends
	first, end := len(text)-len(strings.TrimLeft(text, edge)), len(strings.TrimRight(text, edge))
	var b strings.Builder
	for i, r := range text {
		switch {
		case r == 0:
			b.WriteString(`\00`)
			continue
		case i < first || i >= end || strings.ContainsRune(`,=+<>#;"\`, r):
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}
